"""Queries about executions: lookup, search, steps, progress and outcomes."""
