"""The `sql` connector and its operations on relational databases."""
