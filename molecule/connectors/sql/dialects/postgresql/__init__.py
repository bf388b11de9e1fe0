"""The PostgreSQL parts of the `sql` connector."""
