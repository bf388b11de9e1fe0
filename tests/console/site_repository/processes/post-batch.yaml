molecule: 2
process: post-batch
description: Post the cost of a production batch exactly once.
owner: finance@example.com
trigger: {type: manual}
steps:
  - {id: post, type: http.request, connection: ledger, method: POST, path: /payments, timeout: 10s}
