molecule: 2
process: await-customer
description: Wait for the customer to accept or decline an offer. The first signal wins.
owner: shop@example.com
trigger: {type: manual}
steps:
  - id: first
    type: parallel
    wait_for: any
    paths:
      taken:
        - {id: take, type: await, signal: taken, timeout: 14d}
        - {id: order, type: http.request, connection: desk, method: PUT, path: "/orders/${number}", timeout: 10s}
      declined:
        - {id: decline, type: await, signal: declined, timeout: 14d}
        - {id: sorry, type: log, message: the customer does not want it}
