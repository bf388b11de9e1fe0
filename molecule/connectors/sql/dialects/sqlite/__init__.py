"""The SQLite parts of the `sql` connector."""
