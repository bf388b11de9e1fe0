molecule: 2
process: shop-list-totals
description: Output the amounts of each order that has changed `since` a time.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: orders, type: shopify.orders.list, connection: shopify, first_day: "${$environment.values.first_order_day}", since: "${since}"}
  - {id: current, type: map, merge: true, to: {total: $number(currentTotalPriceSet.shopMoney.amount), is_paid: "true", is_cancelled: "false"}}
  - id: accounts
    type: call
    process: shopify-read-accounts
    when: cancelledAt != null or displayFinancialStatus != "PAID" or totalReceivedSet.shopMoney.amount != total or totalRefundedSet.shopMoney.amount != 0
  - id: totals
    type: map
    to:
      id: $shopify_number(id)
      number: name
      changed: updatedAt
      ordered: 'is_cancelled ? 0 : total'
      invoiced: 'is_paid ? total - $sum([0, credits.total]) : 0'
