molecule: 2
process: layout-hl7
trigger:
  type: manual
steps:
- id: read
  type: file.read
  connection: files
  path: input
  format: hl7
  layout:
    below:
      OBR:
      - OBX
    line_end: crlf
