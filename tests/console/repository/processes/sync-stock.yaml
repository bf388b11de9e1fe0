molecule: 2
process: sync-stock
description: Copy the warehouse's stock levels to the CRM every five minutes.
owner: shop@example.com
trigger: {type: schedule, cron: "*/5 * * * *"}
steps:
  - {id: levels, type: sql.query, connection: warehouse, statement: "SELECT article, quantity FROM stock", timeout: 10s}
  - {id: send, type: http.request, connection: crm, method: PUT, path: "/stock/${article}", timeout: 10s}
