molecule: 2
process: find-offer
description: Request prices from all suppliers in parallel and pick the lowest, ignoring failures.
owner: shop@example.com
trigger: {type: manual}
steps:
  - {id: each, type: split, path: 'suppliers.{"supplier": $, "article": $$.article}'}
  - id: asking
    type: foreach
    concurrency: 5
    steps:
      - id: ask
        type: http.request
        connection: suppliers
        path: "/${supplier}/offers/${article}"
        timeout: 10s
        on_error: drop
        output: {into: offer}
  - {id: cheapest, type: sort, by: [{by: offer.price, as: number}]}
  - {id: best, type: aggregate, count: offers, first: {supplier: supplier, price: offer.price}}
