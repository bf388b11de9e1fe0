molecule: 2
process: price-order
description: Price each order line, then reassemble the order.
owner: shop@example.com
trigger: {type: manual}
steps:
  - id: lines
    type: split
    path: '$map(lines, function($line, $at) {$merge([$line, {"order": $$.number, "place": $at + 1}])})'
  - id: each
    type: foreach
    concurrency: 4
    steps:
      - id: price
        type: sql.query
        connection: store
        statement: "SELECT price FROM prices WHERE article = :article"
        parameters: {article: article}
        rows: one
        timeout: 5s
        output: {into: found}
      - {id: total, type: map, merge: true, to: {total: '$round_half_up(found.price * qty, 2)'}}
  - {id: order, type: aggregate, by: {number: order}, sum: {total: total}, list: {places: place}}
