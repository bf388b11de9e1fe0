molecule: 2
process: convert
description: Convert a large CSV file to Parquet.
owner: team@example.com
trigger: {type: manual}
steps:
  - {id: read, type: file.read, connection: files, path: lines.csv, format: csv, timeout: 10m}
  - {id: rows, type: combine, format: parquet, layout: {columns: {id: integer}}}
  - {id: write, type: file.write, connection: files, path: lines.parquet, format: bytes, timeout: 10m}
