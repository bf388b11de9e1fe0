molecule: 2
process: shop-list-changed-orders
description: Output the `id` of each order that has changed since the last run.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: changed, type: shopify.orders.list, connection: shopify, first_day: "${$environment.values.first_order_day}", cursor: updatedAt}
  - {id: key, type: map, to: {id: $shopify_number(id)}}
