molecule: 2
process: read-order
description: Normalize orders from several input formats.
owner: shop@example.com
trigger: {type: http.listen, method: POST, path: "/orders-of/{partner}", reply: accepted}
steps:
  - id: form
    type: route
    by: $trigger.path.partner
    paths:
      edi: {is: [acme, beta], steps: [{id: lines, type: call, process: order-of-text}]}
    default: [{id: shop, type: call, process: order-of-shop}]
  - {id: once, type: dedup, key: number, window: 7d, in_progress: fail}
  - {id: keep, type: file.write, connection: files, path: "orders/${number}.json", timeout: 10s}
