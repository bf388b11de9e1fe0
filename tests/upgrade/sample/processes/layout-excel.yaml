molecule: 2
process: layout-excel
trigger:
  type: manual
steps:
- id: read
  type: file.read
  connection: files
  path: input
  format: excel
  layout:
    sheet: Prices
    header: true
    columns:
    - a
    first_row: 2
    kinds:
      a: number
