molecule: 2
process: shop-list-totals
description: Output the amounts of each order that has changed `since` a time.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: orders, type: woocommerce.orders.list, connection: woocommerce, since: "${since}"}
  - {id: taken, type: filter, if: $is_taken($)}
  - id: totals
    type: map
    to:
      id: id
      number: number
      changed: date_modified_gmt
      ordered: '$is_cancelled($) ? 0 : $number(total)'
      invoiced: 'date_paid_gmt ? total + ($sum(refunds.$number(total)) ?? 0) : 0'
