molecule: 2
process: reserve-article
description: >-
  Reserves stock at the current price. The reservation is committed before the response is sent, and is made only once even if the
  caller retries with the same idempotency key.
owner: shop@example.com
trigger:
  type: http.listen
  path: /reservations
  dedup: none  # Callers send an Idempotency-Key.
  timeout: 10s
  schema:
    type: object
    required: [article, pieces]
    properties: {article: {type: string}, pieces: {type: integer, minimum: 1}}
options:
  timeout: 1m
  placement: {prefer: {near: databases}}
  track: {article: article}
steps:
  - id: price
    type: sql.query
    connection: prices
    statement: "SELECT price, currency FROM prices WHERE article = :article"
    parameters: {article: article}
    rows: all
    timeout: 2s
    output: {into: found}
  - id: is-known
    type: decision
    if: $count(found) = 0
    then:
      - {id: unknown, type: respond, status: 404, body: {error: "there is no article ${article}"}}
    else:
      - id: reserve
        type: sql.call
        connection: stock
        routine: reserve
        parameters: {wanted: article, number_of: pieces}
        rows: one
        exactly_once: true
        timeout: 5s
        output: {into: reserved}
      - id: is-enough
        type: decision
        if: reserved.reservation = null
        then:
          - {id: sold-out, type: respond, status: 409, body: {error: "${reserved.left} are left"}}
        else:
          - id: answer
            type: respond
            status: 201
            body:
              reservation: "${reserved.reservation}"
              article: "${article}"
              pieces: "${pieces}"
              price: "${found[0].price}"
              currency: "${found[0].currency}"
