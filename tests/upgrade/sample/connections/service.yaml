connection: service
connector: http
description: Uses every field of a connection file.
options:
  pool: 4
auth:
  type: bearer
breaker:
  failures: 5
  within: 30s
  open: 1m
rate:
  limit: 50
  per: 1s
  burst: 10
concurrency: 20
