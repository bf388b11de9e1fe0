molecule: 2
process: take-order
description: Accept an order over HTTP and store it once, even if the shop resends it.
owner: shop@example.com
trigger: {type: http.listen, method: POST, path: /orders, dedup: number}
options: {timeout: 1m, dedup_window: 1d, track: {order: number}}
steps:
  - id: check
    type: validate
    schema: {type: object, required: [number, lines]}
    rules: [{name: it has lines, that: $count(lines) > 0}]
    rejected:
      - {id: refuse, type: respond, status: 422, body: "${$error.message}"}
  - id: keep
    type: sql.upsert
    connection: store
    table: orders
    match: [number]
    values: {number: number, lines: $serialize(lines)}
    exactly_once: true
    timeout: 5s
  - {id: thank, type: respond, status: 201, body: {order: "${number}"}}
