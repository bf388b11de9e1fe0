molecule: 2
process: load-shop-sales
description: Copy the web shop's new and changed orders into the warehouse.
owner: data@example.com
trigger: {type: schedule, cron: "0 2 * * *", zone: UTC}
options: {overlap: queue, timeout: 2h, track: {sale: id}}
steps:
  - id: read
    type: sql.query
    connection: shop
    statement: SELECT * FROM orders
    cursor: updated_at
    lookback: 10m
    timeout: 30m
  - id: row
    type: map
    to: {id: id, channel: '"shop"', customer: customer, pieces: pieces, total: total, day: day}
  - id: keep
    type: sql.upsert
    connection: warehouse
    table: sales
    match: [id]
    accept_warnings: [shared_table]   # give the shop and the stores separate ranges of IDs
    exactly_once: true
    timeout: 1m
    on_error: dead_letter
