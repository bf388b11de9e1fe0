"""Volatile executions and dry runs, which bypass the replicated log."""
