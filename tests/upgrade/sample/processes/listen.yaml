molecule: 2
process: listen
trigger:
  type: http.listen
  path: /orders
  rate:
    limit: 100
    each: 5
    per: 1s
steps:
- id: guarded
  type: guard
  name: partner
  rate:
    limit: 5
    per: 1s
    burst: 2
  breaker:
    failures: 5
    within: 30s
    open: 1m
  body:
  - id: basic
    type: http.request
    connection: basic
    path: /
    timeout: 5s
- id: service
  type: http.request
  connection: service
  path: /
  timeout: 5s
- id: api-key
  type: http.request
  connection: api-key
  path: /
  timeout: 5s
- id: hmac
  type: http.request
  connection: hmac
  path: /
  timeout: 5s
- id: oauth
  type: http.request
  connection: oauth
  path: /
  timeout: 5s
