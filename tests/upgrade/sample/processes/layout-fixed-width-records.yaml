molecule: 2
process: layout-fixed-width-records
trigger:
  type: manual
steps:
- id: read
  type: file.read
  connection: files
  path: input
  format: fixed_width
  layout:
    records:
      A:
      - name: code
        width: 1
