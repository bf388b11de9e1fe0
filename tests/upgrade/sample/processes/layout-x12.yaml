molecule: 2
process: layout-x12
trigger:
  type: manual
steps:
- id: read
  type: file.read
  connection: files
  path: input
  format: x12
  layout:
    element: '*'
    component: ':'
    repetition: ^
    segment: '~'
    line_end: lf
    below:
      N1:
      - N3
