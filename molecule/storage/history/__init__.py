"""Search and summarize the history of finished executions."""
