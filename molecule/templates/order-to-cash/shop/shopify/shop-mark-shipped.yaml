molecule: 2
process: shop-mark-shipped
description: Fulfill all that remains of the order with this `id`.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: parts, type: shopify.fulfillment_orders, connection: shopify, order: "gid://shopify/Order/${id}", rows: all, output: {into: parts}}
  - id: held
    type: raise
    when: $count(parts[status in ["ON_HOLD", "SCHEDULED", "INCOMPLETE"]]) > 0
    code: FULFILL_BY_HAND
    message: "the ERP has shipped order ${id}, but Shopify holds a part of it back; fulfill it in Shopify by hand"
  - id: ship
    type: branch
    paths:
      open:
        - {id: part, type: split, path: '[parts[status in ["OPEN", "IN_PROGRESS"]]]'}
        - id: fulfill
          type: shopify.fulfill
          connection: shopify
          fulfillment_order: ${id}
          effect: idempotent  # Nothing remains to be fulfilled twice.
