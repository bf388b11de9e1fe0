molecule: 2
process: odoo-post-invoice
description: Post an invoice, or a credit note that `corrects` one. With a `journal`, also post its payment.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: find, type: odoo.invoices.find, connection: odoo, match: {ref: "${ref}"}, rows: one_or_null, output: {into: invoice}}
  - id: unposted
    type: decision
    if: (invoice.state ?? "draft") = "draft"
    then:
      - id: save
        type: odoo.invoices.save
        connection: odoo
        match: {ref: "${ref}"}
        values:
          move_type: "${corrects ? 'out_refund' : 'out_invoice'}"
          partner_id: ${partner}
          currency_id: ${currency}
          invoice_origin: ${origin}
          invoice_date: ${day}
          reversed_entry_id: {ref: "${corrects ?? ''}"}
          invoice_line_ids: ${lines}
        output: {into: invoice}
      - {id: read, type: odoo.invoices.get, connection: odoo, record_id: "${invoice.id}", output: {into: invoice}}
      - id: round
        type: odoo.invoices.save
        connection: odoo
        when: invoice.amount_total != total
        match: {ref: "${ref}"}
        values: {invoice_line_ids: '${[lines, $odoo_extra("ROUNDING", "quantity", $rounding(ref, total, invoice.amount_total, lines))]}'}
      - {id: post, type: odoo.call, connection: odoo, model: account.move, method: action_post, arguments: {ids: ["${invoice.id}"]}, effect: idempotent}
  - {id: paid, type: filter, if: journal != null and invoice.state != "cancel"}
  - {id: posted, type: odoo.invoices.get, connection: odoo, record_id: "${invoice.id}", fields: [commercial_partner_id, amount_total, amount_residual], output: {into: invoice}}
  - {id: open, type: filter, if: invoice.amount_residual > 0}
  - {id: find-payment, type: odoo.payments.find, connection: odoo, match: {memo: "${ref}"}, rows: one_or_null, output: {into: payment}}
  - id: unpaid
    type: decision
    if: (payment.state ?? "draft") = "draft"
    then:
      - id: payment
        type: odoo.payments.save
        connection: odoo
        match: {memo: "${ref}"}
        values:
          payment_type: "${corrects ? 'outbound' : 'inbound'}"
          partner_id: ${invoice.commercial_partner_id}
          journal_id: {code: "${journal}"}
          currency_id: ${currency}
          date: ${day}
          amount: ${$min([invoice.amount_total, paid ?? invoice.amount_total])}
          invoice_ids: ["${invoice.id}"]
        output: {into: payment}
      - {id: post-payment, type: odoo.call, connection: odoo, model: account.payment, method: action_post, arguments: {ids: ["${payment.id}"]}, effect: idempotent}
  - id: receivables
    type: odoo.records.list
    connection: odoo
    model: account.move.line
    fields: [move_id]
    domain: >-
      ${["|", ["move_id", "=", invoice.id], ["payment_id", "=", payment.id],
      ["account_type", "=", "asset_receivable"], ["parent_state", "=", "posted"], ["reconciled", "=", false]]}
    rows: all
    output: {into: receivables}
  - id: reconcile
    type: odoo.call
    connection: odoo
    when: $count($distinct(receivables.move_id)) = 2
    model: account.move.line
    method: reconcile
    arguments: {ids: "${[receivables.id]}"}
    effect: idempotent
