"""The MariaDB and MySQL parts of the `sql` connector."""
