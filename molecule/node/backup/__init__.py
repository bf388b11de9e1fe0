"""Write and read cluster backups and the log archive."""
