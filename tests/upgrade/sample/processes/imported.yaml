molecule: 2
process: imported
trigger:
  type: manual
steps:
- id: list
  type: shop.listOrders
  connection: shop
  status:
  - open
  paginate: link
- id: create
  type: shop.createOrder
  connection: shop
- id: rows
  type: erp.Rows.query
  connection: erp
- id: place
  type: orders.Place
  connection: orders
  body: "${body}"
