molecule: 2
process: reserve-stock
description: Runs at the warehouse. Reserves stock once per idempotency key, for local callers and for callers at the hub.
owner: warehouse@example.com
trigger:
  type: http.listen
  path: /reservations
  dedup: none  # Callers send an Idempotency-Key.
  via_hub: true
  timeout: 10s
  schema:
    type: object
    required: [customer, article, pieces]
    properties: {customer: {type: string}, article: {type: string}, pieces: {type: integer, minimum: 1}}
steps:
  - id: reserve
    type: sql.call
    connection: database
    routine: reserve
    parameters: {buyer: customer, wanted: article, quantity: pieces}
    rows: one
    exactly_once: true
    timeout: 5s
    output: {into: result}
  - id: is-available
    type: decision
    if: result.reservation = null
    then:
      - {id: sold-out, type: respond, status: 409, body: {error: not enough stock}}
    else:
      - {id: reserved, type: respond, status: 201, body: {reservation: "${result.reservation}"}}
