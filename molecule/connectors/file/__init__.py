"""The `file` connector and its operations on local folders."""
