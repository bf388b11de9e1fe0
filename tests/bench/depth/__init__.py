"""W17: searches over a million finished executions, and a backlog of a million."""
