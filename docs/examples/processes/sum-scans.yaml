molecule: 2
process: sum-scans
description: Count a month's scans per article in a file of any size.
owner: shop@example.com
trigger: {type: manual}
options: {timeout: 1d}
steps:
  - id: read
    type: file.read
    connection: files
    path: "scans/${month}.csv"
    format: bytes
    large: true
    timeout: 30m
  - {id: rows, type: split, format: csv}
  - id: each
    type: foreach
    size: 5000
    steps:
      - {id: some, type: aggregate, by: {article: article}, count: scans}
  - {id: all, type: aggregate, by: {article: article}, sum: {scans: scans}}
  - {id: most, type: sort, by: [{by: scans, order: descending}]}
  - {id: table, type: combine, format: csv}
  - id: write
    type: file.write
    connection: files
    path: reports/scans.csv
    format: bytes
    timeout: 10s
