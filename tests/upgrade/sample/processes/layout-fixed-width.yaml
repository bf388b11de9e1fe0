molecule: 2
process: layout-fixed-width
trigger:
  type: manual
steps:
- id: read
  type: file.read
  connection: files
  path: input
  format: fixed_width
  layout:
    columns:
    - name: a
      width: 8
      kind: number
      align: right
      pad: '0'
      decimals: 2
      sign: trailing
    trimmed: true
    widths: bytes
    line_end: crlf
