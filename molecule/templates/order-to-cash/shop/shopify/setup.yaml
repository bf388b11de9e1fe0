note: The app needs the scopes read_all_orders, read_orders, read_customers, read_locations, write_products, write_inventory and write_merchant_managed_fulfillment_orders. The store must expect prices without tax.
values:
  shopify_location: {title: Location, description: The name of the Shopify location that gets the ERP's stock., example: Main warehouse}
tables:
  taxes:
    description: A tax's title as an order shows it, and then its percentage.
    example: DE MwSt 19%
  payment-methods:
    description: A payment's gateway. Join the gateways of a split payment with + in alphabetical order. A test order has `test`, and a free one `none`.
    example: shopify_payments
