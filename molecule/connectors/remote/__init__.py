"""The `ftp` and `sftp` connectors and their shared operations."""
