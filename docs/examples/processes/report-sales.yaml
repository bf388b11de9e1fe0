molecule: 2
process: report-sales
description: Write each country's sales to a file every night.
owner: shop@example.com
trigger: {type: schedule, cron: "0 2 * * *", zone: Europe/Berlin}
steps:
  - id: sold
    type: sql.query
    connection: store
    statement: "SELECT country, amount FROM sales WHERE day = :day"
    parameters: {day: $trigger.date}
    timeout: 1m
  - {id: total, type: aggregate, by: {country: country}, count: orders, sum: {amount: amount}}
  - {id: largest, type: sort, by: [{by: amount, as: number, order: descending}]}
  - {id: rows, type: combine, format: csv}
  - id: write
    type: file.write
    connection: files
    path: "reports/${$trigger.date}.csv"
    format: bytes
    timeout: 10s
