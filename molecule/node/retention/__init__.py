"""Monitor disk space and purge data that is past its retention period."""
