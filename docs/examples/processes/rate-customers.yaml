molecule: 2
process: rate-customers
description: Fetch credit scores through a rate limit and a circuit breaker.
owner: finance@example.com
trigger: {type: manual}
steps:
  - id: agency
    type: guard
    name: agency
    rate: {limit: 5, per: 1s}
    breaker: {failures: 3, within: 1m, open: 5m}
    body:
      - {id: score, type: http.request, connection: bank, path: "/scores/${customer}", timeout: 10s, output: {into: score}}
      - {id: limit, type: http.request, connection: bank, path: "/limits/${customer}", timeout: 10s, output: {into: limit}}
  - {id: keep, type: table.put, table: scores, key: customer}
