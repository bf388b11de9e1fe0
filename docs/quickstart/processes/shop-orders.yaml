molecule: 2
process: shop-orders
owner: you@example.com
trigger: {type: http.listen, method: POST, path: /orders, dedup: id}
steps:
  - {id: lines, type: split, path: items}
  - id: row
    type: map
    to: {order_no: $parent.id, sku: $uppercase(sku), total: quantity * price}
  - id: store
    type: sql.insert
    connection: erp
    table: order_lines
    create: true
    exactly_once: true
