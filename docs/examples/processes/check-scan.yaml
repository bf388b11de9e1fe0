molecule: 2
process: check-scan
description: Store a large text in a file during a manual review, then read it back.
owner: shop@example.com
trigger: {type: manual}
steps:
  - {id: lay, type: file.write, connection: files, path: "scans/${number}.txt", content: "${text}", format: text, timeout: 10s}
  - {id: ticket, type: map, to: {number: number}}
  - {id: look, type: await, signal: looked, correlation: number, timeout: 3d, output: {into: looked}}
  - id: take
    type: file.read
    connection: files
    path: "scans/${number}.txt"
    format: text
    timeout: 10s
    output: {into: text}
