"""The database-specific parts of the `sql` connector."""
