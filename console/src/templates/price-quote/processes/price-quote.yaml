molecule: 2
process: price-quote
owner: you@example.com
description: Quote the price of an article.
trigger:
  type: http.listen
  method: POST
  path: /price-quote
options:
  track:
    article: article
steps:
  - id: check-request
    type: validate
    schema:
      type: object
      required: [article, quantity]
  - id: get-price
    type: http.request
    connection: price-quote-api
    method: GET
    path: /prices/${article}
    output: { into: pricing }
  - id: build-quote
    type: map
    to:
      article: article
      total: pricing.price * quantity
  - id: send-quote
    type: respond
    status: 200
