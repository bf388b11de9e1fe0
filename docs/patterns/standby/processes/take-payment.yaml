molecule: 2
process: take-payment
description: Pays each order once, at a bank that neither deduplicates payments nor lets them be looked up.
owner: finance@example.com
trigger: {type: http.listen, path: /payments, timeout: 5s, dedup: none}  # Callers send an Idempotency-Key.
options:
  track: {order: order}
steps:
  - id: pay
    type: http.request
    connection: bank
    method: POST
    path: /payments
    body: {reference: "${order}", cents: "${cents}"}
    timeout: 5s
    output: keep
