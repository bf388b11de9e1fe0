molecule: 2
process: database-to-sftp
owner: you@example.com
description: Upload the sales per country as one CSV file every morning.
trigger:
  type: schedule
  cron: "0 6 * * *"
options:
  track:
    day: $local_date($now(), "UTC")
steps:
  - id: read-orders
    type: sql.query
    connection: database-to-sftp-db
    statement: SELECT country, total FROM orders
  - id: per-country
    type: aggregate
    by:
      country: country
    count: orders
    sum:
      total: total
  - id: one-file
    type: combine
    format: csv
    layout:
      columns: [country, orders, total]
  - id: upload-file
    type: sftp.write
    connection: database-to-sftp-server
    path: sales-${$local_date($now(), "UTC")}.csv
    format: bytes
