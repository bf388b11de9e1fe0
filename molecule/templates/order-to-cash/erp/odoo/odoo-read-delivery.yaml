molecule: 2
process: odoo-read-delivery
description: Output whether the `sale` is `complete`. Odoo also calls it fully delivered if the rest was dropped without a backorder.
owner: you@example.com
trigger: {type: called}
steps:
  - id: goods
    type: odoo.sales_order_lines.list
    connection: odoo
    when: sale.delivery_status = "full"
    fields: [product_uom_qty, qty_delivered]
    domain: '${[["order_id", "=", sale.id], ["qty_delivered_method", "=", "stock_move"]]}'
    rows: all
    output: {into: goods}
  - {id: result, type: map, to: {complete: 'sale.delivery_status = "full" and $count(goods[qty_delivered < product_uom_qty]) = 0'}}
