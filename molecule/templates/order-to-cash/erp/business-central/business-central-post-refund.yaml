molecule: 2
process: business-central-post-refund
description: Post a refund's credit memo, whose service lines leave the stock alone.
owner: you@example.com
trigger: {type: called}
steps:
  - id: services
    type: map
    merge: true
    to:
      lines[]: >-
        $count(lines) = 0 ? {"kind": "refund", "name": "Refund", "quantity": 1, "net": total, "taxes": []}
        : lines.$merge([$, {"kind": kind = "product" ? "refund" : kind}])
  - {id: prepare, type: call, process: business-central-prepare-lines, into: wanted}
  - id: save
    type: business-central.sales_credit_memos.save
    connection: business-central
    match: {externalDocumentNumber: "${ref}"}
    values: {customerId: "${customer}", currencyCode: "${currency}", creditMemoDate: "${day}", postingDate: "${day}"}
    output: {into: memo}
  - id: replace
    type: branch
    paths:
      # The lines of an earlier try may have the tax that made it fail.
      remove:
        - {id: old, type: split, path: "[draft_lines]"}
        - {id: remove-line, type: business-central.sales_credit_memo_lines.delete, connection: business-central, record_id: "${$}"}
      add:
        - {id: new, type: split, path: '[wanted.lines#$at.{"memo": $$.memo.id, "sequence": 10000 * ($at + 1), "line": $}]'}
        - id: add-line
          type: business-central.sales_credit_memo_lines.save
          connection: business-central
          match: {documentId: "${memo}", sequence: "${sequence}"}
          values: ${line}
  - {id: read, type: business-central.sales_credit_memos.get, connection: business-central, record_id: "${memo.id}", output: {into: memo}}
  - id: round
    type: business-central.sales_credit_memo_lines.save
    connection: business-central
    when: memo.totalAmountIncludingTax != total
    match: {documentId: "${memo.id}", sequence: "${10000 * ($count(lines) + 1)}"}
    values: '${$merge([wanted.rounding, {"unitPrice": $rounding(ref, total, memo.totalAmountIncludingTax, lines)}])}'
  - id: post
    type: business-central.post_credit_memo
    connection: business-central
    record_id: ${memo.id}
    effect: idempotent  # Only a draft can be posted.
