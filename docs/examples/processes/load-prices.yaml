molecule: 2
process: load-prices
description: Load a supplier's Excel price list into the prices table every morning.
owner: shop@example.com
trigger: {type: schedule, cron: "0 6 * * 1-5", zone: Europe/Berlin}
options: {timeout: 1h}
steps:
  - id: fetch
    type: http.download
    connection: suppliers
    path: "/prices/${$trigger.date}.xlsx"
    to_connection: files
    to: "prices/${$trigger.date}.xlsx"
    bytes_max: 50000000
    timeout: 10m
  - id: read
    type: file.read
    connection: files
    path: "prices/${$trigger.date}.xlsx"
    format: excel
    layout: {sheet: Prices, first_row: 3, kinds: {article: text, price: decimal}}
    timeout: 1m
  - {id: priced, type: filter, if: price != null}
  - {id: store, type: sql.upsert, connection: store, table: prices, match: [article], values: {article: article, price: price}, timeout: 10s}
