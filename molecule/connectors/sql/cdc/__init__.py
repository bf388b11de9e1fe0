"""Change data capture from the logs of PostgreSQL, MySQL and MariaDB.

Capture uses the `sql` connector's connections, because a second driver would have its own TLS and
login rules.
"""
