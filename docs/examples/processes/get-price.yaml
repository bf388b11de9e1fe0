molecule: 2
process: get-price
description: Return an article's price to an HTTP caller.
owner: shop@example.com
trigger: {type: http.listen, method: GET, path: "/prices/{article}"}
options: {durability: volatile, timeout: 5s}
steps:
  - id: find
    type: sql.query
    connection: store
    statement: "SELECT article, price FROM prices WHERE article = :article"
    parameters: {article: $trigger.path.article}
    rows: one
    timeout: 3s
