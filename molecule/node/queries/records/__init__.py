"""Trace records by their business keys."""
