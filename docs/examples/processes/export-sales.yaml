molecule: 2
process: export-sales
description: Export each country's sales to a bucket as Parquet every night.
owner: shop@example.com
trigger: {type: schedule, cron: "0 3 * * *", zone: Europe/Berlin}
steps:
  - id: sold
    type: sql.query
    connection: store
    statement: "SELECT country, article, amount FROM sales WHERE day = :day"
    parameters: {day: $trigger.date}
    timeout: 1m
  - id: totals
    type: sql.transform
    columns: {amount: "decimal(12,2)"}
    statement: >-
      SELECT country, article, count(*) AS orders, sum(amount) AS amount
      FROM documents GROUP BY ALL ORDER BY ALL
  - {id: rows, type: combine}
  - id: put
    type: object.put
    connection: lake
    path: "day=${$trigger.date}/totals.parquet"
    format: parquet
    layout: {columns: {country: text, article: text, orders: integer, amount: "decimal(18,2)"}}
    timeout: 1m
