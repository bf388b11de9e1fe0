molecule: 2
process: odoo-save-accounts
description: Post the invoice of a paid order, a further one for each correction, and a credit note for each refund.
owner: you@example.com
trigger: {type: called}
steps:
  - id: ordered
    type: odoo.sales_order_lines.list
    connection: odoo
    domain: '${[["order_id", "=", sale.id], ["product_id", "!=", false]]}'
    rows: all
    output: {into: ordered}
  - id: posted
    type: odoo.invoices.list
    connection: odoo
    fields: [ref, amount_total_in_currency_signed]
    domain: '${[["invoice_line_ids.sale_line_ids.order_id", "=", sale.id], ["state", "=", "posted"]]}'
    rows: all
    output: {into: posted}
  - id: billed
    type: odoo.invoice_lines.list
    connection: odoo
    when: $count(posted) > 0
    fields: [sale_line_ids, move_type, quantity, price_unit, tax_ids]
    domain: '${[["move_id", "in", [posted.id]], ["display_type", "=", "product"]]}'
    rows: all
    output: {into: billed}
  - id: plan
    type: map
    to:
      # A posted invoice stays as it is. A correction takes back each changed line as it was billed, and bills it again.
      lines[]: >-
        ordered.($id := id;
        $old := $$.billed[$id in sale_line_ids].{"quantity": move_type = "out_refund" ? -quantity : quantity, "price": price_unit, "taxes": [tax_ids]};
        $quantity := $sum($old.quantity) ?? 0; $last := $old[quantity > 0][-1];
        $line := {"product_id": product_id, "name": name, "sale_line_ids": [id], "discount": 0};
        $is_same := $quantity = product_uom_qty and ($quantity = 0 or ($abs($last.price - price_unit) * $quantity < 0.005 and $sort([$last.taxes]) = $sort([tax_ids])));
        $not($is_same) ? [
          $quantity != 0 ? $merge([$line, {"quantity": -$quantity, "price_unit": $last.price, "tax_ids": [$last.taxes]}]),
          product_uom_qty != 0 ? $merge([$line, {"quantity": product_uom_qty, "price_unit": price_unit, "tax_ids": [tax_ids]}])])
      rest: total - ($sum(posted.amount_total_in_currency_signed) ?? 0)
      common: '{"partner": sale.partner_invoice_id, "origin": sale.name, "currency": money.id}'
      journal: $table("payment-methods", payment.method, "erp_journal")
      order: $
  - id: entries
    type: map
    to:
      order: order
      entries[]: >-
        ($is_first := $count(order.posted) = 0; $ref := order.ref; [
        {"ref": $ref, "day": order.payment.day, "journal": journal, "paid": order.payment.amount, "total": order.total, "lines": $is_first ? lines : []},
        $not($is_first) and $count(lines) > 0 ? {"ref": $ref & " correction " & $count(order.posted), "day": $substring($now(), 0, 10),
          "total": $abs(rest), "corrects": rest < 0 ? $ref, "lines": [lines.$merge([$, {"quantity": $$.rest < 0 ? -quantity : quantity}])]},
        order.refunds.{"ref": $ref & " refund " & id, "day": day, "journal": $$.journal, "total": total, "corrects": $ref,
          "lines": $count(lines) = 0 ? [$odoo_extra("REFUND", "quantity", total)] :
          [lines.$merge([$odoo_line($, [taxes.$table("taxes", $, "erp_tax")], $$.order.erp_taxes, $$.order.former), {"quantity": quantity}])]}
        ].$merge([$, $$.common]))
  - id: post
    type: branch
    paths:
      entries:
        - {id: entry, type: split, path: entries}
        - id: in-order
          type: foreach
          batch: never
          steps: [{id: book, type: call, process: odoo-post-invoice, on_error: fail}]
  - id: credited
    type: odoo.invoices.list
    connection: odoo
    when: $count(order.posted) > 0
    fields: [name, ref]
    domain: '${[["ref", "=like", order.ref & " refund %"], ["ref", "not in", [entries.ref]], ["move_type", "=", "out_refund"], ["state", "=", "posted"]]}'
    rows: all
    output: {into: withdrawn}
  - id: withdrawn
    type: raise
    when: $count(withdrawn) > 0
    code: REFUND_DELETED
    message: "a refund of order ${order.id} was deleted in the shop; cancel ${$join(withdrawn.name, ' and ')} with its payment in Odoo, and then repair this order"
  - {id: order, type: map, to: {id: order.id, sale: order.sale}}
