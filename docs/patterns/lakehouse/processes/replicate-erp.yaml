molecule: 2
process: replicate-erp
description: Keep a copy of every PostgreSQL table in Delta Lake, without personal data.
owner: data@example.com
trigger:
  type: sql.replicate
  connection: erp
  tables: ["*"]
  method: cdc
  every: 5s
  exclude: ["*.tax_id"]
  hash: ["*.email"]
steps:
  - {id: read, type: sql.extract, connection: erp}
  - {id: write, type: delta.write, connection: delta-lake}
