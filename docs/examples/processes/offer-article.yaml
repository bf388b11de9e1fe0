molecule: 2
process: offer-article
description: Fetch stock and price in parallel and merge them into an offer.
owner: shop@example.com
trigger: {type: manual}
steps:
  - id: ask
    type: parallel
    into: known
    paths:
      stock: [{id: left, type: http.request, connection: desk, path: "/left/${article}", timeout: 10s}]
      price: [{id: costs, type: http.request, connection: desk, path: "/prices/${article}", timeout: 10s}]
  - {id: offer, type: map, to: {article: article, left: known.stock.left, price: known.price.amount}}
