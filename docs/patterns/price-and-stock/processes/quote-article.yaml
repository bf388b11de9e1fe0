molecule: 2
process: quote-article
description: Returns an article's price and stock level. Queries both databases in parallel and responds within 3 seconds.
owner: shop@example.com
trigger: {type: http.listen, method: GET, path: "/articles/{article}", timeout: 3s}
options: {durability: volatile}
steps:
  - id: quote
    type: try
    each: false
    body:
      - id: both
        type: parallel
        into: found
        paths:
          price:
            - id: price
              type: sql.query
              connection: prices
              statement: "SELECT price, currency FROM prices WHERE article = :article"
              parameters: {article: $trigger.path.article}
              timeout: 1s
          stock:
            - id: stock
              type: sql.query
              connection: stock
              statement: "SELECT pieces FROM stock WHERE article = :article"
              parameters: {article: $trigger.path.article}
              timeout: 1s
      - id: is-known
        type: decision
        if: found.price = null
        then:
          - {id: unknown, type: respond, status: 404, body: {error: "there is no article ${$trigger.path.article}"}}
        else:
          - id: offer
            type: map
            to:
              article: $trigger.path.article
              price: found.price.price
              currency: found.price.currency
              left: "found.stock = null ? 0 : found.stock.pieces"
          - {id: answer, type: respond}
    catch:
      - steps:
          - {id: later, type: respond, status: 503, body: {error: ask again later}}
