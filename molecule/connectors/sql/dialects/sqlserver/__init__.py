"""The SQL Server parts of the `sql` connector."""
