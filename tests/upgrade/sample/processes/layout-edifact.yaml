molecule: 2
process: layout-edifact
trigger:
  type: manual
steps:
- id: read
  type: file.read
  connection: files
  path: input
  format: edifact
  layout:
    element: '*'
    component: ':'
    repetition: ^
    segment: '~'
    line_end: lf
    below:
      N1:
      - N3
    release: '?'
    decimal: ','
