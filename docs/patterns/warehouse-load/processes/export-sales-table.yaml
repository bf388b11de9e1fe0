molecule: 2
process: export-sales-table
description: Write all sales to one Parquet file for the analysts.
owner: data@example.com
trigger: {type: schedule, cron: "0 4 * * *", zone: UTC}
options: {overlap: queue, timeout: 2h}
steps:
  - id: read
    type: sql.query
    connection: warehouse
    statement: >-
      SELECT id, channel, customer, pieces, total, day FROM sales
      UNION ALL SELECT id, channel, customer, pieces, total, day FROM wholesale
    timeout: 30m
  - {id: rows, type: combine, format: parquet, layout: {columns: {id: integer, total: "decimal(12,2)", day: date}}}
  - {id: write, type: file.write, connection: files, path: sales.parquet, format: bytes, timeout: 10m}
