"""The Oracle parts of the `sql` connector."""
