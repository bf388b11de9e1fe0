molecule: 2
process: erp-read-totals
description: Output the `totals` of the shop's orders with these `ids`.
owner: you@example.com
trigger: {type: called}
steps:
  - id: sales
    type: odoo.sales_orders.list
    connection: odoo
    fields: [name, client_order_ref, state, amount_total]
    domain: '${[["client_order_ref", "in", [ids.("SHOP-" & $)]]]}'
    rows: all
    output: {into: sales}
  - id: invoices
    type: odoo.invoices.list
    connection: odoo
    fields: [invoice_origin, amount_total_in_currency_signed]
    domain: '${[["invoice_origin", "in", [sales.name]], ["state", "=", "posted"], ["move_type", "in", ["out_invoice", "out_refund"]]]}'
    rows: all
    output: {into: invoices}
  - id: totals
    type: map
    to:
      totals[]: >-
        sales.($name := name; {"id": $number($substringAfter(client_order_ref, "SHOP-")), "ordered": state = "sale" ? amount_total : 0,
        "invoiced": $sum($$.invoices[invoice_origin = $name].amount_total_in_currency_signed) ?? 0})
