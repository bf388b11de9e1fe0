molecule: 2
process: order-of-text
description: Parse an order from lines such as "7;A1;2", one per article.
owner: shop@example.com
trigger: {type: called, returns: {type: object, required: [number, lines]}}
steps:
  - {id: rows, type: split, format: csv, layout: {header: false, delimiter: ";", columns: [number, article, qty]}}
  - {id: order, type: aggregate, by: {number: number}, list: {lines: '{"article": article, "qty": $number(qty)}'}}
