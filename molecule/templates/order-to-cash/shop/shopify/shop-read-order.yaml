molecule: 2
process: shop-read-order
description: Read the order with this `id`, in the form that erp-save-order takes.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: order, type: shopify.orders.get, connection: shopify, record_id: "gid://shopify/Order/${id}"}
  - {id: taken, type: filter, if: createdAt >= $environment.values.first_order_day}
  - {id: accounts, type: call, process: shopify-read-accounts}
  - id: has-return
    type: raise
    when: $count(agreements[$not(reason in ["ORDER", "ORDER_EDIT", "REFUND"])]) > 0
    code: BOOK_BY_HAND
    message: "order ${name} has a return or an exchange; book it and the order's later changes in the ERP by hand"
  - id: other-gateway
    type: raise
    when: $count(paybacks.gateways[$not($ in [$$.received.gateway])]) > 0
    code: BOOK_BY_HAND
    message: "order ${name} was refunded in another way than it was paid, such as store credit; book the refund in the ERP by hand"
  - id: neutral
    type: map
    to:
      id: $shopify_number(id)
      is_cancelled: is_cancelled
      placed: createdAt
      currency: currentTotalPriceSet.shopMoney.currencyCode
      total: total
      email: 'email ?: null'
      billing: $shopify_address(billingAddress ?? shippingAddress ?? customer ?? {})
      shipping: $shopify_address(shippingAddress ?? billingAddress ?? customer ?? {})
      lines[]: >-
        $shopify_lines(ordered, 1).(kind = "product" ? $require(sku ? $, "the product " & name & " had no SKU when it was ordered; book the order in the ERP by hand") : $)
      payment: >-
        is_paid ? {"day": $substring(received[-1].time ?? createdAt, 0, 10), "amount": $min([total, $sum([0, received.amount])]),
        "method": test ? "test" : ($join($sort([$distinct(received.gateway)]), "+") ?: "none")} : null
      refunds[]: credits
