"""Change data capture from the logs of PostgreSQL, MySQL and MariaDB."""
