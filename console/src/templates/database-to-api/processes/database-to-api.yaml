molecule: 2
process: database-to-api
owner: you@example.com
description: Send the stock levels to another system every night.
trigger:
  type: schedule
  cron: "0 2 * * *"
options:
  track:
    day: $local_date($now(), "UTC")
steps:
  - id: read-stock
    type: sql.query
    connection: database-to-api-db
    statement: SELECT article, quantity FROM stock
  - id: each-row
    type: foreach
    steps:
      - id: check-row
        type: validate
        rules:
          - name: the quantity is not negative
            that: quantity >= 0
        on_error: dead_letter
      - id: to-level
        type: map
        to:
          sku: article
          available: quantity
      - id: send-level
        type: http.request
        connection: database-to-api-api
        method: PUT
        path: /stock/${sku}
