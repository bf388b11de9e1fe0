"""The `TableWriter` of each database but PostgreSQL, which has its own package."""
