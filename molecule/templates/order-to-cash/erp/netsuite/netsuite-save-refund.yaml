molecule: 2
process: netsuite-save-refund
description: Pay a refund from its credit memo, or from the `deposit` of an order that was never invoiced.
owner: you@example.com
trigger: {type: called}
steps:
  - id: credit
    type: decision
    if: deposit = null
    then:
      # An inventory item on a credit memo would return to the stock.
      - id: services
        type: map
        merge: true
        to:
          lines[]: >-
            $count(lines) = 0 ? {"kind": "refund", "name": "Refund", "quantity": 1, "net": total, "taxes": []}
            : lines.$merge([$, {"kind": kind = "product" ? "refund" : kind}])
      - {id: prepare, type: call, process: netsuite-prepare-lines, into: wanted}
      - id: create
        type: netsuite.credit_memos.save
        connection: netsuite
        when: memo = null
        match: {externalId: "${ref}"}
        check_values: false  # NetSuite adds to the lines and addresses. The total is checked below.
        values: >-
          ${$merge([addresses, {"entity": {"id": customer}, "currency": {"id": currency}, "location": {"id": $environment.values.netsuite_location},
          "tranDate": day, "autoApply": false, "item": {"items": wanted.lines}}])}
        output: {into: created}
      # The memo of an earlier try may have the tax that made it fail.
      - {id: renew, type: netsuite.replace_lines, connection: netsuite, when: memo != null, record_type: creditMemo, record_id: "${memo}", lines: "${wanted.lines}"}
      - {id: read, type: netsuite.credit_memos.get, connection: netsuite, record_id: "${memo ?? created.id}", output: {into: memo}}
      - id: round
        type: netsuite.replace_lines
        connection: netsuite
        when: memo.total != total
        record_type: creditMemo
        record_id: ${memo.id}
        lines: ${$netsuite_rounded(wanted, $rounding(ref, total, memo.total, lines))}
  - id: pay
    type: netsuite.customer_refunds.save
    connection: netsuite
    match: {externalId: "${ref}-PAID"}
    values: >-
      ${{"customer": {"id": customer}, "currency": {"id": currency}, "account": {"id": account}, "tranDate": day,
      (deposit ? "deposit" : "apply"): {"items": [{"doc": {"id": deposit ?? memo.id}, "apply": true, "amount": total}]}}}
    output: {into: paid}
  - {id: whole, type: raise, when: paid.total != total, code: TOTALS_DIFFER, message: "NetSuite's refund ${paid.tranId} is not ${total}; correct it by hand"}
