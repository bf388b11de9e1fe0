molecule: 2
process: watch
trigger:
  type: file.watch
  connection: files
  pattern: '*.json'
  format: json
  after:
    completed:
      move: done/
    failed:
      move: failed/
steps:
- id: sorted
  type: sort
  by:
  - by: price
    order: descending
    as: number
