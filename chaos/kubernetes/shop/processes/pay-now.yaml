molecule: 2
process: pay-now
description: Charge an order while its caller waits.
owner: team@example.com
accept_warnings: [missing_once_per]  # Callers send an Idempotency-Key.
trigger: {type: http.listen, method: POST, path: /pay-now, auth: none}
steps:
  - {id: charge, type: http.request, connection: bank, method: POST, path: /charge, effect: once, timeout: 10s}
