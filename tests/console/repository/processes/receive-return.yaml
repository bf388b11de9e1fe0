molecule: 2
process: receive-return
description: Accept a return from the web shop and queue it for inspection.
owner: shop@example.com
trigger: {type: http.listen, method: POST, path: /returns, dedup: none}
steps:
  - {id: enqueue, type: queue.put, queue: returns}
  - {id: accept, type: respond, status: 202, body: {order: "${number}"}}
