molecule: 2
process: odoo-save-sale
description: Save the sales order, and confirm or cancel it. Add it as `sale`.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: currency, type: odoo.currencies.find, connection: odoo, match: {name: "${currency}"}, rows: one, output: {into: money}}
  - id: states
    type: odoo.states.list
    connection: odoo
    when: billing.state != null or shipping.state != null
    fields: [code, country_id]
    domain: '${[["country_id.code", "in", [billing.country, shipping.country]]]}'
    rows: all
    output: {into: states}
  - id: stored-lines
    type: odoo.sales_order_lines.list
    connection: odoo
    when: sale != null
    domain: '${[["order_id", "=", sale.id], ["product_id", "!=", false]]}'
    rows: all
    output: {into: stored}
  - id: stored-products
    type: odoo.products.list
    connection: odoo
    when: sale != null
    fields: [default_code]
    domain: '${["|", ["id", "in", [stored.product_id]], ["default_code", "in", [lines[sku != null].sku]]]}'
    rows: all
    output: {into: products}
  # If a line's product has since been deleted or given another SKU, the line keeps the product that it was saved with.
  - id: former
    type: map
    merge: true
    to:
      former[]: >-
        lines[kind = "product" and (sku = null or $not(sku in $$.products.default_code))].($name := name;
        $ids := $distinct([$$.stored[name = $name and product_uom_qty > 0].product_id]);
        $count($ids) = 1 ? {"name": name, "sku": sku, "product": $ids[0]})
  - id: values
    type: map
    merge: true
    to:
      # A posted invoice cannot get another customer, so its order and credit notes keep that one.
      is_billed: $count(stored[qty_invoiced != 0]) > 0
      customer: >-
        $count(stored[qty_invoiced != 0]) > 0 ? sale.partner_id : $merge([email ? {"email": email, "type": "contact"} : {"ref": "SHOP-GUEST"},
        {"or_create": {"name": email ? (billing.company ?? billing.name ?? email) : "Guest of the shop", "phone": email ? billing.phone : null}}])
      rounding: ($id := products[default_code = "SHOP-ROUNDING"].id; stored[product_id = $id].(price_unit * product_uom_qty))
      # Odoo cannot remove a line of a confirmed order, so a line that the shop has removed gets the quantity 0.
      order_lines[]: >-
        ($wanted := lines.$merge([$odoo_line($, [taxes.$table("taxes", $, "erp_tax")], $$.erp_taxes, $$.former), {"product_uom_qty": quantity}]);
        [$wanted, products[default_code != "SHOP-ROUNDING"].($id := id; $code := default_code;
        $$.stored[product_id = $id]#$at[$at >= $count($wanted[$type(product_id) = "number" ? product_id = $id : product_id.default_code = $code])].{"product_id": $id, "product_uom_qty": 0}),
        note ? {"display_type": "line_note", "name": note}])
  - id: save
    type: odoo.sales_orders.save
    connection: odoo
    match: {client_order_ref: "${ref}"}
    values:
      partner_id: ${customer}
      partner_invoice_id: '${is_billed ? sale.partner_invoice_id : $odoo_address(billing, "invoice", customer, states, email)}'
      partner_shipping_id: ${$odoo_address(shipping, "delivery", customer, states, email)}
      order_line: '${[order_lines, rounding != null ? $odoo_extra("ROUNDING", "product_uom_qty", rounding)]}'
    output: {into: saved}
  - {id: read, type: odoo.sales_orders.get, connection: odoo, record_id: "${saved.id}", fields: [name, state, locked, currency_id, amount_total, date_order, commitment_date], output: {into: current}}
  - id: same-currency
    type: raise
    when: current.currency_id != money.id
    code: CURRENCY_DIFFERS
    message: "order ${id} is in ${currency}, but ${current.name} is not; give the customer a pricelist in that currency, and delete ${current.name}"
  - id: round
    type: odoo.sales_orders.save
    connection: odoo
    when: current.amount_total != total
    match: {client_order_ref: "${ref}"}
    values:
      order_line: >-
        ${[order_lines, $odoo_extra("ROUNDING", "product_uom_qty",
        $rounding(ref, total, current.amount_total - (rounding ?? 0), lines))]}
  - id: state
    type: decision
    if: is_cancelled
    then:
      - {id: locked, type: raise, when: current.locked and current.state != "cancel", code: ORDER_LOCKED, message: "order ${id} is cancelled in the shop, but ${current.name} is locked; unlock it, and then repair this order"}
      - {id: cancel, type: odoo.call, connection: odoo, when: current.state != "cancel", model: sale.order, method: action_cancel, arguments: {ids: ["${current.id}"]}, effect: idempotent}
    else:
      - {id: reopen, type: odoo.call, connection: odoo, when: current.state = "cancel", model: sale.order, method: action_draft, arguments: {ids: ["${current.id}"]}, effect: idempotent}
      - {id: confirm, type: odoo.call, connection: odoo, when: current.state != "sale", model: sale.order, method: action_confirm, arguments: {ids: ["${current.id}"]}, effect: idempotent}
  # Confirming an order replaces its date. Odoo would then give a later correction another deadline,
  # and book a return instead of reducing the delivery, so the delivery date is fixed too.
  - id: dates
    type: odoo.sales_orders.update
    connection: odoo
    when: (current.state != "sale" and $not(is_cancelled)) or current.date_order != placed or current.commitment_date = null
    record_id: ${current.id}
    values: {date_order: "${placed}", commitment_date: "${current.commitment_date ?? placed}"}
    effect: idempotent
  # A delivery keeps the address that it was created with.
  - id: misdirected
    type: odoo.deliveries.list
    connection: odoo
    when: sale != null
    domain: >-
      ${[["sale_id", "=", current.id], ["picking_type_code", "=", "outgoing"], ["state", "not in", ["done", "cancel"]],
      ["partner_id", "!=", saved.partner_shipping_id]]}
    rows: all
    output: {into: deliveries}
  - id: redirect
    type: odoo.call
    connection: odoo
    when: $count(deliveries) > 0
    model: stock.picking
    method: write
    arguments: {ids: "${[deliveries.id]}", vals: {partner_id: "${saved.partner_shipping_id}"}}
    effect: idempotent
  - id: sale
    type: odoo.sales_orders.get
    connection: odoo
    record_id: "${current.id}"
    fields: [name, partner_invoice_id, delivery_status]
    output: {into: sale}
