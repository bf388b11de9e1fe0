molecule: 2
process: shop-mark-shipped
description: Mark the order with this `id` as shipped, unless it still waits for its payment or has ended.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: order, type: woocommerce.orders.get, connection: woocommerce, record_id: "${id}"}
  - id: complete
    type: woocommerce.orders.update
    connection: woocommerce
    when: status = "processing"
    record_id: "${id}"
    values: {status: completed}
    effect: idempotent
