molecule: 2
process: layout-x12-wrapped
trigger:
  type: manual
steps:
- id: read
  type: file.read
  connection: files
  path: input
  format: x12
  layout:
    wrapped: true
