"""Change data capture from the binary log of MySQL and MariaDB.

Most modules import `mysql-replication`, so only `position` is loaded before a trigger needs them.
"""
