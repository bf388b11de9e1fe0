molecule: 2
process: erp-save-order
description: Make the sales order and its accounts match an order of the shop. Output its `id`, and whether it `is_shipped`.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: key, type: map, merge: true, to: {ref: '"SHOP-" & id'}}
  - {id: find, type: odoo.sales_orders.find, connection: odoo, match: {client_order_ref: "${ref}"}, fields: [partner_id, partner_invoice_id], rows: one_or_null, output: {into: sale}}
  - {id: needed, type: filter, if: sale != null or payment != null or $not(is_cancelled)}
  - {id: taxes, type: odoo.taxes.list, connection: odoo, domain: [[type_tax_use, "=", sale], [active, "=", true]], rows: all, output: {into: erp_taxes}}
  - {id: sale, type: call, process: odoo-save-sale}
  - {id: accounts, type: call, process: odoo-save-accounts, when: payment != null}
  - {id: delivery, type: call, process: odoo-read-delivery, into: delivery}
  - {id: result, type: map, to: {id: id, is_shipped: delivery.complete}}
