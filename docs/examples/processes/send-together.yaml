molecule: 2
process: send-together
description: Collect an order's parts, and ship them together when all are packed or after two days.
owner: shop@example.com
trigger: {type: http.listen, method: POST, path: /packed, reply: accepted}
steps:
  - {id: complete, type: collect, by: order, max: parts, timeout: 2d}
  - {id: delivery, type: aggregate, by: {order: order}, count: packed, list: {boxes: box}}
  - {id: send, type: http.request, connection: carriers, method: PUT, path: "/deliveries/${order}", timeout: 10s}
