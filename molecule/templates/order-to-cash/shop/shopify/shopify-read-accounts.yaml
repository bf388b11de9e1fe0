molecule: 2
process: shopify-read-accounts
description: Work out an order's lines, payment and refunds from Shopify's record of its sales.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: agreements, type: shopify.order_agreements, connection: shopify, order: "${id}", rows: all, output: {into: agreements}}
  - {id: refunds, type: shopify.order_refunds, connection: shopify, order: "${id}", rows: all, output: {into: refunds}}
  - {id: payments, type: shopify.order_payments, connection: shopify, order: "${id}", rows: all, output: {into: payments}}
  - id: flat
    type: map
    merge: true
    to:
      sales[]: >-
        agreements.($agreement := $; sales.nodes.($gross := $number(totalAmount.shopMoney.amount);
        $taxes := [taxes[$number(amount.shopMoney.amount) != 0].taxLine.(title & " " & ratePercentage & "%")]; {
        "agreement": $agreement.id, "time": $agreement.happenedAt, "refund": $agreement.refund.id ?? "",
        "line": lineItem.id ?? (lineType & $join($sort($taxes))), "kind": $lowercase(lineType), "sku": lineItem.sku ?: null,
        "name": lineItem.name ?? shippingLine.title ?? $lowercase(lineType), "quantity": quantity ?? 0,
        "gross": $gross, "net": $gross - $number(totalTaxAmount.shopMoney.amount), "taxes": $taxes}))
      received[]: >-
        payments[status = "SUCCESS" and kind in ["SALE", "CAPTURE"]].{"time": processedAt, "gateway": gateway, "amount": $number(amountSet.shopMoney.amount)}
      paybacks[]: >-
        refunds^(processedAt).($sent := transactions.nodes[status = "SUCCESS"]; {"id": id, "time": processedAt, "gateways": [$sent.gateway],
        "amount": $sum([0, $sent.$number(amountSet.shopMoney.amount)]), "is_pending": "PENDING" in [transactions.nodes.status]})[amount > 0 or is_pending]
  # A refund without money corrects the order, as an edit does. If it leaves no product, it is a cancellation, which keeps the lines.
  - id: corrected
    type: map
    merge: true
    to:
      ordered[]: sales[$not(refund in [$$.paybacks.id])]
  - id: emptied
    type: map
    merge: true
    to:
      removal: '$count($distinct(ordered.agreement)) > 1 and $sum([0, ordered[kind = "product"].quantity]) = 0 ? ordered[-1].agreement : ""'
  - {id: kept, type: map, merge: true, to: {"ordered[]": "ordered[agreement != $$.removal]"}}
  - id: accounts
    type: map
    merge: true
    to:
      is_cancelled: cancelledAt != null or removal != "" or displayFinancialStatus = "REFUNDED"
      total: $sum([0, ordered.gross])
      # An edit that adds to a paid order makes it partially paid, but its first payment stays.
      is_paid: >-
        displayFinancialStatus = "PAID" or ($count(received) > 0 and (displayFinancialStatus in ["PARTIALLY_REFUNDED", "REFUNDED"]
        or $sum(received.amount) >= $sum([0, sales[agreement = $$.agreements[0].id].gross])))
      credits[]: $shopify_refunds([paybacks[$not(is_pending)]], sales, ordered, received)
