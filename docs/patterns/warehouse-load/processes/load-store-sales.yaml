molecule: 2
process: load-store-sales
description: Load the stores' nightly CSV file into the warehouse.
owner: data@example.com
trigger: {type: schedule, cron: "0 1 * * *", zone: UTC}
options: {overlap: queue, timeout: 2h, max_failed: 10%, track: {sale: sale}}
steps:
  - {id: read, type: file.read, connection: files, path: store-sales.csv, format: csv, timeout: 30m}
  - id: row
    type: map
    to:
      id: sale
      channel: '"store"'
      customer: customer
      pieces: quantity
      total: $round_half_up(quantity * price, 2)
      day: day
    on_error: fail_document
  - id: route
    type: decision
    if: pieces >= 4
    then:
      - id: keep-wholesale
        type: sql.upsert
        connection: warehouse
        table: wholesale
        match: [id]
        exactly_once: true
        timeout: 1m
        on_error: fail_document
    else:
      - id: keep
        type: sql.upsert
        connection: warehouse
        table: sales
        match: [id]
        accept_warnings: [shared_table]   # give the shop and the stores separate ranges of IDs
        exactly_once: true
        timeout: 1m
        on_error: fail_document
