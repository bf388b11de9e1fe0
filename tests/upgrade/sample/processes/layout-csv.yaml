molecule: 2
process: layout-csv
trigger:
  type: manual
steps:
- id: read
  type: file.read
  connection: files
  path: input
  format: csv
  layout:
    delimiter: ;
    quote: ''''
    header: false
    columns:
    - a
    line_end: lf
