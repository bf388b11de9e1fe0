molecule: 2
process: load-catalogue
description: Stream a supplier's multi-gigabyte CSV catalogue into the articles table.
owner: shop@example.com
trigger: {type: manual}
options: {timeout: 1d, max_failed: 100}
steps:
  - id: read
    type: file.read
    connection: files
    path: "catalogues/${name}"
    format: bytes
    large: true
    timeout: 30m
  - {id: rows, type: split, format: csv}
  - id: each
    type: foreach
    size: 500
    pass_output: false
    steps:
      - {id: row, type: map, to: {article: article, name: name}}
      - {id: together, type: combine}
      - id: store
        type: sql.upsert
        connection: store
        table: articles
        match: [article]
        exactly_once: true
        accept_warnings: [shared_table]   # receive-notification sets only the price
        timeout: 30s
  - {id: done, type: log, message: all rows are stored, when_empty: run}
