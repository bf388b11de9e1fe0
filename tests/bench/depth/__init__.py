"""Searches over a million finished executions, and a backlog of a million."""
