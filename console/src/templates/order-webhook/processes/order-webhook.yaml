molecule: 2
process: order-webhook
owner: you@example.com
description: Send each order that arrives by webhook to a REST API.
trigger:
  type: http.listen
  method: POST
  path: /order-webhook
options:
  track:
    order: order.number
steps:
  - id: look-up-country
    type: lookup
    table: order-webhook-countries
    by: order.customer.address.country
    set:
      country_name: name
  - id: map-order
    type: map
    to:
      reference: order.number
      customer: order.customer.name
      country: country_name
      date: $format_time($instant(order.placed_at, "UTC"), "[D01].[M01].[Y0001]", "UTC")
      lines[]: 'order.items.{"article": sku, "quantity": quantity, "price": price}'
  - id: send-order
    type: http.request
    connection: order-webhook-api
    method: POST
    path: /orders
    once_per:
      order-webhook-order: reference
