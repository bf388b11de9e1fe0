molecule: 2
process: report-stock
description: Log the total stock every night.
owner: shop@example.com
trigger: {type: schedule, cron: "30 2 * * *", zone: Europe/Berlin}
steps:
  - {id: total, type: sql.query, connection: warehouse, statement: "SELECT sum(quantity) AS total FROM stock", timeout: 10s}
  - {id: report, type: log, message: "${total} articles are in stock."}
