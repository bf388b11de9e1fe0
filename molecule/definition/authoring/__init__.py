"""Lint rules and the JSON Schemas that editors use."""
