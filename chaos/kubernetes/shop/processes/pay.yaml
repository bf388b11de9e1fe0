molecule: 2
process: pay
description: Accept an order, and charge it afterwards.
owner: team@example.com
accept_warnings: [missing_once_per]  # Callers send an Idempotency-Key.
trigger: {type: http.listen, method: POST, path: /pay, auth: none, reply: accepted}
steps:
  - {id: charge, type: http.request, connection: bank, method: POST, path: /charge, effect: once, timeout: 10s}
