"""Change data capture from the binary log of MySQL and MariaDB.

The package imports `mysql-replication`, so it is loaded only when a trigger needs it.
"""
