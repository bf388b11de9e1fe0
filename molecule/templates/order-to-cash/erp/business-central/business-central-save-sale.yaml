molecule: 2
process: business-central-save-sale
description: Create, correct or delete the sales order, as far as it has not been posted.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: prepare, type: call, process: business-central-prepare-lines, into: wanted}
  - id: compare
    type: map
    merge: true
    to:
      differs: >-
        booked.total != total or booked.quantities != $quantities([wanted.lines.{"code": lineObjectNumber & itemVariantId, "quantity": quantity}])
      is_posted: booked.has_left or booked.has_invoice
  - id: posted
    type: raise
    when: 'is_posted and (differs or (is_cancelled and sale != null))'
    code: BOOK_BY_HAND
    message: >-
      ${ref} was changed or cancelled in the shop after Business Central had shipped it. Correct and post its sales order, or post an invoice or a credit memo
      with the external document number ${ref}, so that its items and its total of ${total} match the shop's. Then repair this order
  - id: credited
    type: raise
    when: is_cancelled and $not(booked.has_invoice) and $count(booked.credits) > 0
    code: BOOK_BY_HAND
    message: "${ref} was cancelled before it was invoiced; cancel its credit memo ${$join(booked.credits, ' and ')} in Business Central, and then repair this order"
  - id: state
    type: route
    paths:
      cancelled:
        if: is_cancelled and sale != null
        steps: [{id: delete, type: business-central.sales_orders.delete, connection: business-central, record_id: "${sale.id}"}]
      open:
        if: $not(is_cancelled) and (sale != null or $not(is_posted))
        steps:
          - id: released
            type: raise
            when: differs and (sale.status ?? "Draft") != "Draft"
            code: BOOK_BY_HAND
            message: "${ref} was changed in the shop, but ${sale.number} is released; reopen it in Business Central, and then repair this order"
          - id: header
            type: business-central.sales_orders.save
            connection: business-central
            match: {externalDocumentNumber: "${ref}"}
            values:
              customerId: ${sale.customerId ?? customer.id}
              orderDate: ${$substring(placed, 0, 10)}
              currencyCode: ${currency}
              shipToName: "${$join([shipping.name, shipping.company != shipping.name ? shipping.company][$ != null], ', ') ?: null}"
              shipToAddressLine1: ${shipping.street}
              shipToAddressLine2: ${shipping.street2}
              shipToCity: ${shipping.city}
              shipToState: ${shipping.state}
              shipToPostCode: ${shipping.zip}
              shipToCountry: ${shipping.country}
            output: {into: saved}
          - id: raced
            type: raise
            when: sale != null and saved.id != sale.id
            code: BOOK_BY_HAND
            message: "${sale.number} was posted while it was being updated; delete the empty order ${saved.number}, and then repair this order"
          # A line cannot change its item, and does not show its tax group, so a correction replaces all lines.
          - id: replace
            type: branch
            when: differs
            paths:
              remove:
                - {id: old, type: split, path: "[sale.salesOrderLines]"}
                - {id: remove-line, type: business-central.sales_order_lines.delete, connection: business-central, record_id: "${id}"}
              add:
                - {id: new, type: split, path: '[wanted.lines#$at.{"order": $$.saved.id, "sequence": 10000 * ($at + 1), "line": $}]'}
                - id: add-line
                  type: business-central.sales_order_lines.save
                  connection: business-central
                  match: {documentId: "${order}", sequence: "${sequence}"}
                  values: ${line}
          - {id: read, type: business-central.sales_orders.get, connection: business-central, when: differs, record_id: "${saved.id}", output: {into: saved}}
          - id: round
            type: business-central.sales_order_lines.save
            connection: business-central
            when: differs and saved.totalAmountIncludingTax != total
            match: {documentId: "${saved.id}", sequence: "${10000 * ($count(lines) + 1)}"}
            values: '${$merge([wanted.rounding, {"unitPrice": $rounding(ref, total, saved.totalAmountIncludingTax, lines)}])}'
