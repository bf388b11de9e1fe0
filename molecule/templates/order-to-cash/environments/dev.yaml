environment: dev
values:
  first_order_day: "TODAY"  # Orders that were placed before this day (UTC) stay in the shop.
triggers: {take-orders: on, report-deliveries: on, publish-products: on, check-totals: on}
