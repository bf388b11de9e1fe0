molecule: 2
process: replicate-tables
owner: you@example.com
description: Keep a Delta Lake copy of every table of a database.
trigger:
  type: sql.replicate
  connection: replicate-tables-source
  tables: ["*"]
  method: full
  every: 15m
  new_columns: hold
options:
  track:
    table: table
steps:
  - id: read-table
    type: sql.extract
    connection: replicate-tables-source
  - id: write-table
    type: delta.write
    connection: replicate-tables-target
