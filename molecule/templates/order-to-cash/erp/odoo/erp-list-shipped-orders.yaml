molecule: 2
process: erp-list-shipped-orders
description: Output the shop's `id` of each order whose delivery was completed since the last run.
owner: you@example.com
trigger: {type: called}
steps:
  - id: deliveries
    type: odoo.deliveries.list
    connection: odoo
    cursor: write_date
    domain: [[picking_type_code, "=", outgoing], [state, in, [done, cancel]], [sale_id.client_order_ref, =like, SHOP-%]]
  - {id: once, type: distinct, key: sale_id}
  - {id: sale, type: odoo.sales_orders.get, connection: odoo, record_id: "${sale_id}", fields: [client_order_ref, delivery_status], output: {into: sale}}
  - {id: delivery, type: call, process: odoo-read-delivery, into: delivery}
  - {id: complete, type: filter, if: delivery.complete}
  - {id: key, type: map, to: {id: '$substringAfter(sale.client_order_ref, "SHOP-")'}}
