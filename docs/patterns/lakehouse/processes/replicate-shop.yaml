molecule: 2
process: replicate-shop
description: Keep a copy of every MariaDB table in Iceberg, without personal data.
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
