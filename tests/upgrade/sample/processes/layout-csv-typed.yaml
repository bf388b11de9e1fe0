molecule: 2
process: layout-csv-typed
trigger:
  type: manual
steps:
- id: read
  type: file.read
  connection: files
  path: input
  format: csv
  layout:
    first_row: 2
    footer_rows: 1
    trim: true
    escape_formulas: strict
    kinds:
      a: number
      b: date
      c: date_time
    nulls:
    - NA
    decimal: ','
    thousands: .
    date_format: DD.MM.YYYY
    date_time_format: DD.MM.YYYY HH:mm
