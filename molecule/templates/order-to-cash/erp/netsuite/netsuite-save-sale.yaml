molecule: 2
process: netsuite-save-sale
description: Create, correct or close the sales order, as far as it has not been fulfilled.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: prepare, type: call, process: netsuite-prepare-lines, into: wanted}
  - id: compare
    type: map
    merge: true
    to:
      differs: >-
        ($counted := function($lines) { $quantities([$lines[item.id != $$.wanted.rounding.id].{"code": item.id, "quantity": quantity}]) };
        sale = null or sale.total != total or $counted([sale.item.items]) != $counted(wanted.lines))
      addresses: '{"billingAddress": $netsuite_address(billing), "shippingAddress": $netsuite_address(shipping)}'
      is_started: booked.has_left or booked.has_invoice
  - id: started
    type: raise
    when: is_started and (differs or (is_cancelled and $not(booked.is_billed or booked.is_closed)))
    code: BOOK_BY_HAND
    message: >-
      ${ref} was changed or cancelled in the shop after NetSuite had fulfilled it. Give ${sale.tranId} the shop's items and its total of ${total},
      and invoice it. Then repair this order
  - id: credited
    type: raise
    when: is_cancelled and $not(booked.has_invoice) and $count(documents[type = "CustCred"]) > 0
    code: BOOK_BY_HAND
    message: >-
      ${ref} was cancelled before it was invoiced; delete its credit memo ${$join([documents[type = "CustCred"].tranid], " and ")} and that memo's refund
      in NetSuite, and then repair this order
  - id: write
    type: decision
    if: sale = null
    then:
      - id: create
        type: netsuite.sales_orders.save
        connection: netsuite
        match: {externalId: "${ref}"}
        check_values: false  # NetSuite adds to the lines and addresses. The total is checked below.
        values: >-
          ${$merge([addresses, {"entity": {"id": customer}, "currency": {"id": money.id}, "location": {"id": $environment.values.netsuite_location},
          "tranDate": $substring(placed, 0, 10), "otherRefNum": ref, "orderStatus": "B", "item": {"items": wanted.lines}}])}
        output: {into: sale}
    else:
      - id: move
        type: netsuite.sales_orders.update
        connection: netsuite
        when: >-
          $not(is_shipped) and true in [$each(addresses, function($address, $field) { $each($address, function($value, $name) {
          ($stored := $lookup($lookup($$.sale, $field), $name); ($value.id ?? $value ?? "") != ($stored.id ?? $stored ?? "")) }) }).$]
        record_id: ${sale.id}
        values: ${addresses}
        effect: idempotent
      - {id: correct, type: netsuite.replace_lines, connection: netsuite, when: differs, record_type: salesOrder, record_id: "${sale.id}", lines: "${wanted.lines}"}
  - {id: read, type: netsuite.sales_orders.get, connection: netsuite, record_id: "${sale.id}", output: {into: sale}}
  - id: rounded
    type: decision
    if: sale.total != total
    then:
      - id: round
        type: netsuite.replace_lines
        connection: netsuite
        record_type: salesOrder
        record_id: ${sale.id}
        lines: ${$netsuite_rounded(wanted, $rounding(ref, total, sale.total - $sum([0, sale.item.items[item.id = $$.wanted.rounding.id].amount]), lines))}
      - {id: read-again, type: netsuite.sales_orders.get, connection: netsuite, record_id: "${sale.id}", output: {into: sale}}
      - {id: taxed, type: raise, when: sale.total != total, code: TOTALS_DIFFER, message: "${sale.tranId} does not have the shop's total; check that the item SHOP-ROUNDING has no tax"}
  # The deposit comes before the closing, because a closed order takes none.
  - id: deposit
    type: netsuite.customer_deposits.save
    connection: netsuite
    when: payment != null and (payment.amount ?? total) > 0 and $not(ref & "-PAID" in [documents.externalid]) and $not(booked.has_invoice or booked.is_closed)
    match: {externalId: "${ref}-PAID"}
    values:
      customer: {id: "${customer}"}
      salesOrder: {id: "${sale.id}"}
      currency: {id: "${money.id}"}
      account: {id: '${$table("payment-methods", payment.method, "erp_journal")}'}
      undepFunds: false
      tranDate: ${payment.day}
      payment: ${payment.amount ?? total}
    output: {into: deposit}
  - id: close
    type: netsuite.sales_orders.update
    connection: netsuite
    when: $not(is_started) and $count(sale.item.items[(isClosed ?? false) != $$.is_cancelled]) > 0
    record_id: ${sale.id}
    values: {item: {items: '${[sale.item.items.{"line": line, "isClosed": $$.is_cancelled}]}'}}
    effect: idempotent  # Each line is named by its number.
