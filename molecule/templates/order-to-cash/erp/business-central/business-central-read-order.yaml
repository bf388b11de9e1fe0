molecule: 2
process: business-central-read-order
description: Add the documents of the shop's order with this `id`, and what is `booked` by them.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: key, type: map, merge: true, to: {ref: '"SHOP-" & id'}}
  # Posting removes the sales order, so it is read before the documents that replace it.
  - id: sale
    type: business-central.sales_orders.find
    connection: business-central
    match: {externalDocumentNumber: "${ref}"}
    expand: [salesOrderLines]
    rows: one_or_null
    output: {into: sale}
  - {id: shipments, type: business-central.sales_shipments.find, connection: business-central, match: {externalDocumentNumber: "${ref}"}, rows: all, output: {into: shipments}}
  - id: invoices
    type: business-central.sales_invoices.find
    connection: business-central
    match: {externalDocumentNumber: "${ref}"}
    expand: [salesInvoiceLines]
    rows: all
    output: {into: invoices}
  - id: memos
    type: business-central.sales_credit_memos.list
    connection: business-central
    filter: externalDocumentNumber eq ${ref} or startswith(externalDocumentNumber, ${ref & " R"})
    expand: [salesCreditMemoLines]
    rows: all
    output: {into: memos}
  - id: booked
    type: map
    merge: true
    to:
      booked: >-
        ($invoices := [invoices[status in ["Open", "Paid"]]]; $memos := [memos[status in ["Open", "Paid"]]];
        $corrections := [$memos[externalDocumentNumber = $$.ref]];
        $lines := function($lines, $sign) { $lines[lineType = "Item"].{"code": lineObjectNumber & itemVariantId, "quantity": $sign * quantity} };
        {"has_invoice": $count($invoices) > 0, "has_left": $count(shipments) > 0, "credits": [$memos[externalDocumentNumber != $$.ref].number],
        "total": sale ? $number(sale.totalAmountIncludingTax) : $sum([0, $invoices.totalAmountIncludingTax]) - $sum([0, $corrections.totalAmountIncludingTax]),
        "invoiced": $sum([0, $invoices.totalAmountIncludingTax]) - $sum([0, $memos.totalAmountIncludingTax]),
        "quantities": $quantities(sale ? [$lines([sale.salesOrderLines], 1)] : [$lines([$invoices.salesInvoiceLines], 1), $lines([$corrections.salesCreditMemoLines], -1)])})
      is_shipped: >-
        $count(shipments) > 0 and
        $count(sale.salesOrderLines[lineType = "Item" and $substring(lineObjectNumber, 0, 5) != "SHOP-" and shippedQuantity < quantity]) = 0
