molecule: 2
process: layout-parquet
trigger:
  type: manual
steps:
- id: read
  type: file.read
  connection: files
  path: input
  format: parquet
  layout:
    columns:
      a: DECIMAL(12,2)
