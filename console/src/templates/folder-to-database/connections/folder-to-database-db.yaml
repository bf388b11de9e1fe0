connection: folder-to-database-db
connector: sql
description: The database for the table customers. A missing table is created.
