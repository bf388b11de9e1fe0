molecule: 2
process: pass-on-orders
description: Forward orders from the shop's broker to the warehouse's, in order per customer.
owner: shop@example.com
trigger: {type: kafka, connection: shop-events, topics: orders, partitioned: key, per: batch}
steps:
  - {id: known, type: filter, if: $count(lines) > 0}
  - id: pass-on
    type: nats.publish
    connection: warehouse-events
    subject: orders.${country}
    headers: {Customer: "${$trigger.message.key}"}
    effect: idempotent   # the stream drops duplicates
    timeout: 10s
