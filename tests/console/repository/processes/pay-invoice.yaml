molecule: 2
process: pay-invoice
description: Pay a supplier's invoice exactly once.
owner: finance@example.com
trigger: {type: manual}
options: {track: {invoice: number}}
steps:
  - {id: transfer, type: map, to: {reference: number, amount: amount, note: note}}
  - {id: pay, type: http.request, connection: payments, method: POST, path: /payments, timeout: 10s}
  - {id: paid, type: log, message: The invoice is paid.}
