molecule: 2
process: business-central-save-accounts
description: Enter a paid order's payment in a journal, and post a credit memo for each refund.
owner: you@example.com
trigger: {type: called}
steps:
  - id: journal
    type: business-central.customer_payment_journals.find
    connection: business-central
    match: {code: '${$table("payment-methods", payment.method, "erp_journal")}'}
    rows: one
    output: {into: journal}
  # Posting moves a payment from the journal to the ledger, so the journal is read first.
  - id: entered
    type: business-central.customer_payments.find
    connection: business-central
    match: {journalId: "${journal.id}", documentNumber: "${ref}"}
    rows: all
    output: {into: entered}
  - id: ledger
    type: business-central.general_ledger_entries.list
    connection: business-central
    filter: documentNumber eq ${ref}
    rows: all
    output: {into: ledger}
  - id: pay
    type: business-central.customer_payments.save
    connection: business-central
    when: $count(entered) = 0 and $count(ledger) = 0 and (payment.amount ?? total) > 0
    match: {journalId: "${journal.id}", documentNumber: "${ref}"}
    values: {customerId: "${customer.id}", postingDate: "${payment.day}", amount: "${-(payment.amount ?? total)}"}
  - id: refunds
    type: branch
    into: unpaid
    paths:
      credit:
        # An order that was cancelled before its invoice has nothing to credit.
        - id: uncredited
          type: split
          path: >-
            [refunds[$$.booked.has_invoice or $not($$.is_cancelled)].($ref := $$.ref & " R" & id; $own := [$$.memos[externalDocumentNumber = $ref]];
            $count($own[status != "Draft"]) = 0 ? $merge([$, {"ref": $ref, "draft_lines": [$own.salesCreditMemoLines.id], "customer": $$.customer.id, "currency": $$.currency}]))]
        - {id: book, type: call, process: business-central-post-refund}
      payouts:
        - {id: refund, type: split, path: "[refunds]"}
        - {id: paid, type: business-central.general_ledger_entries.find, connection: business-central, match: {documentNumber: "SHOP-R${id}"}, rows: all, output: {into: ledger}}
        - {id: open, type: filter, if: $count(ledger) = 0}
  - id: payout
    type: raise
    when: $count(unpaid.payouts.id) > 0
    code: BOOK_BY_HAND
    message: >-
      Business Central's API cannot pay a refund of ${ref}. In a journal, post to customer ${customer.number}
      ${$join(unpaid.payouts.("a refund of " & $format_decimal(total, "0.00") & " with the document number SHOP-R" & id), " and ")}. Then repair this order
