molecule: 2
process: order-of-shop
description: Convert a shop basket into an order.
owner: shop@example.com
trigger: {type: called, returns: {type: object, required: [number, lines]}}
steps:
  - {id: gone, type: return, when: $exists(number)}
  - id: order
    type: map
    to:
      number: basket.id
      buyer: {name: basket.name, mail: $lowercase(basket.mail)}
      "lines[]": 'basket.items.{"article": sku, "qty": count}'
