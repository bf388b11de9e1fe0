molecule: 2
process: shop-list-changed-orders
description: Output the `id` of each order that has changed since the last run.
owner: you@example.com
trigger: {type: called}
steps:
  # The status `any` leaves out the trash. Each status has its own cursor.
  - {id: statuses, type: split, path: '[{"status": "any"}, {"status": "trash"}]'}
  - id: changed
    type: woocommerce.orders.list
    connection: woocommerce
    cursor: date_modified_gmt
    query: {status: "${status}", after: "${$add_days($environment.values.first_order_day, -1)}T23:59:59", dates_are_gmt: true}
  - {id: taken, type: filter, if: $is_taken($)}
  - {id: key, type: map, to: {id: id}}
