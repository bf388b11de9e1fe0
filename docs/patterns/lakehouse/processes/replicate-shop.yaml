molecule: 2
process: replicate-shop
description: Keep a copy of every MariaDB table in Iceberg, and of recent rows in PostgreSQL, without personal data.
owner: data@example.com
trigger:
  type: sql.replicate
  connection: shop
  tables: ["*"]
  method: cdc
  every: 5s
  exclude: ["*.tax_id"]
  hash: ["*.email"]
steps:
  - {id: read, type: sql.extract, connection: shop}
  - {id: write, type: iceberg.write, connection: iceberg-lake}
  # The reporting database gets only some rows, and only the initial of each name.
  - {id: recent, type: filter, if: 'day >= "2026-01-15"'}
  - {id: mask, type: map, merge: true, to: {name: 'name ? $substring(name, 0, 1) & "." : null'}}
  - {id: replica, type: sql.write, connection: reports}
