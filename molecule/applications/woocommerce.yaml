protocol: http
title: WooCommerce
application:
  summary: Products, stock, customers, orders, refunds, taxes and coupons of a WooCommerce store.
  search_terms: [shop, store, e-commerce, wordpress, woo]
  maturity: real
  tested_with: WooCommerce 11.4.1
  setup:
    - Serve the store over HTTPS, and choose a permalink format other than the default in WordPress.
    - Add a REST API key with read and write access in WooCommerce's settings, and copy its consumer key and consumer secret.
  notes:
    - Amounts are decimals in the form of strings, such as "19.90". Times have no zone, and those whose names end in `_gmt` are in UTC. The profile adds a `Z` to the times that it declares, except in webhooks.
    - WooCommerce stores names with HTML escapes. Steps and syncs get the plain text of the declared fields, but a webhook has `&amp;`.
    - A variation is no record of `products`. To sync the prices or the stock of a whole catalog by SKU, sync both `products` and `variations`, each with `create:` set to false.
    - A coupon's `usage_count` and `used_by` change without `date_modified_gmt`. A sync or a `cursor` list that uses one reads and compares all coupons in each run, and `since` is refused.
    - "`stock_quantity` is stored only while `manage_stock` is true."
    - WooCommerce refuses an empty string as `billing.email`, although it reads an empty address that way. Leave the field out if it is empty.
    - An order holds its own payment and delivery. `date_paid_gmt` and `transaction_id` show the payment, and the status `completed` means that the order was shipped.
    - Creating a refund pays the customer back through the order's payment gateway. To only record it, set `api_refund` to false.
    - The list of customers includes WordPress users of every role. Guests are no customers, and their orders have `customer_id` 0.
    - Deleting a product or an order moves it to the trash, and lists leave it out. Other records are deleted permanently.
    - An order's lines have their own IDs, so an update of an order is not repeated after a lost response.
    - A webhook's secret is the one that you enter when you add the webhook. WooCommerce disables a webhook after five failed deliveries in a row.
    - WooCommerce documents no rate limit and no idempotency key for this API. Batch requests are left out.
  sources:
    sign-in: https://github.com/woocommerce/woocommerce-rest-api-docs/blob/trunk/source/includes/wp-api-v3/_authentication.md
    paging, errors and blank values: https://github.com/woocommerce/woocommerce-rest-api-docs/blob/trunk/source/includes/wp-api-v3/_introduction.md
    record types: https://github.com/woocommerce/woocommerce-rest-api-docs/tree/trunk/source/includes/wp-api-v3
    webhooks: https://github.com/woocommerce/woocommerce-rest-api-docs/blob/trunk/source/includes/wp-api-v3/_webhooks.md
    webhook ping: https://github.com/woocommerce/woocommerce/blob/trunk/plugins/woocommerce/includes/class-wc-webhook.php
connection:
  ask:
    address: {title: Address, description: The address of the store's home page., example: "https://shop.example.com"}
    key: {title: Consumer key, description: The public half of the REST API key., example: ck_0123}
  credentials:
    secret: {title: Consumer secret, description: The secret half of the REST API key.}
  options:
    auth: {type: basic, user: "{key}"}
    test: /products?per_page=1
    # WooCommerce sends these refusals with status 500. A refund that fails inside the gateway may have been paid.
    refused_if: >-
      code in ['empty_term_name', 'duplicate_term_slug', 'missing_parent', 'woocommerce_rest_cannot_delete',
      'woocommerce_rest_invalid_order_id']
      or code = 'woocommerce_rest_cannot_create_order_refund' and message in ['Invalid refund amount.',
      'The payment gateway for this order does not exist.',
      'The payment gateway for this order does not support automatic refunds.']
  environment: {base_url: "{address}/wp-json/wc/v3", credential: "{secret}"}
defaults:
  check_id: false
  decimals: string
  filters: [search, include, exclude]
  by: offset
  update: {method: PUT, send: changes}
records:
  products:
    title: Products
    list: /products?status=any&orderby=id&order=asc&per_page=100
    # Each read draws other `related_ids`, which would make an unchanged product look changed.
    items: "[$.$sift(function($value, $name) { $name != 'related_ids' })]"
    item: /products/${id}
    changes:
      query: {dates_are_gmt: true, modified_after: "${$substring(since, 0, 19)}"}
    changed: date_modified_gmt
    # This search also returns variations, which cannot be written as products.
    find: {fields: [sku], query: {sku: "${match.sku}"}, items: "[$[type != 'variation']]", by: none, total: false}
    get: {missing_if: body.status = 'trash'}
    delete: true
    fields:
      id: {type: integer, read_only: true}
      name: {type: string, html: true}
      sku: {type: string, empty: ""}
      type: {type: string, description: "For example, `simple` or `variable`."}
      status: {type: string, description: "For example, `draft` or `publish`."}
      description: {type: string, empty: ""}
      regular_price: {type: decimal, empty: ""}
      sale_price: {type: decimal, empty: ""}
      price: {type: decimal, empty: "", read_only: true}
      tax_class: {type: string, empty: "", description: A `slug` from `tax_classes`. An empty class is the standard one.}
      manage_stock: boolean
      stock_quantity: integer
      stock_status: {type: string, description: "`instock`, `outofstock` or `onbackorder`."}
      attributes: {type: array, replaced: true, description: "For a variable product, objects such as `{name: Size, variation: true, options: [S, L]}`."}
      variations: {type: array, read_only: true, description: IDs from `variations`.}
      categories: {type: array, replaced: true, html_members: [name], description: "Objects with an `id` from `categories`, as in `[{id: 9}]`. A category's `name` and `slug` cannot be written here."}
      date_modified_gmt: {type: timestamptz, utc_as: iso, read_only: true}
  variations:
    title: Product variations
    summary: The sizes, colors and other variations of all products, or of one.
    params:
      product: {description: "The ID of a variable product, or 0 for all products.", default: 0}
    list:
      path: /variations?status=any&orderby=id&order=asc&per_page=100
      query: {parent: "${params.product ? params.product : ''}"}
    changes:
      query: {parent: "${params.product ? params.product : ''}", dates_are_gmt: true, modified_after: "${$substring(since, 0, 19)}"}
    changed: date_modified_gmt
    # The total of this search also counts a product that has the SKU.
    find: {fields: [sku], query: {parent: "${params.product ? params.product : ''}", sku: "${match.sku}"}, by: none, total: false}
    item: /products/${record.parent_id}/variations/${id}
    get: {path: "/variations?status=any&include=${id}", query: {parent: "${params.product ? params.product : ''}"}}
    create: {path: "/products/${params.product ? params.product : values.parent_id}/variations"}
    delete: {query: {force: true}}
    fields:
      id: {type: integer, read_only: true}
      parent_id: {type: integer, description: "An ID from `products`. A new variation needs it, unless `product` is set."}
      name: {type: string, read_only: true, description: The values of the variation's attributes.}
      sku: {type: string, empty: ""}
      status: string
      regular_price: {type: decimal, empty: ""}
      sale_price: {type: decimal, empty: ""}
      price: {type: decimal, empty: "", read_only: true}
      tax_class: {type: string, empty: ""}
      manage_stock: {type: any, description: "True, false, or `parent` if the product holds the stock of all its variations."}
      stock_quantity: integer
      stock_status: string
      attributes: {type: array, replaced: true, description: "Objects such as `{name: Size, option: S}`."}
      date_modified_gmt: {type: timestamptz, utc_as: iso, read_only: true}
  categories:
    title: Product categories
    list: /products/categories?orderby=id&order=asc&per_page=100
    item: /products/categories/${id}
    by: page
    find: {fields: [slug], query: {slug: "${match.slug}"}}
    delete: {query: {force: true}}
    fields:
      id: {type: integer, read_only: true}
      name: {type: string, required: true, html: true}
      slug: string
      parent: integer
  customers:
    title: Customers
    list: /customers?role=all&orderby=id&order=asc&per_page=100
    item: /customers/${id}
    find: {fields: [email], query: {email: "${match.email}"}}
    delete: {query: {force: true}}
    fields:
      id: {type: integer, read_only: true}
      email: {type: string, required: true}
      first_name: {type: string, empty: "", html: true}
      last_name: {type: string, empty: "", html: true}
      role: {type: string, read_only: true}
      billing: object
      billing.first_name: {type: string, empty: ""}
      billing.last_name: {type: string, empty: ""}
      billing.company: {type: string, empty: ""}
      billing.address_1: {type: string, empty: ""}
      billing.address_2: {type: string, empty: ""}
      billing.city: {type: string, empty: ""}
      billing.state: {type: string, empty: ""}
      billing.postcode: {type: string, empty: ""}
      billing.country: {type: string, empty: ""}
      billing.phone: {type: string, empty: ""}
      shipping: object
      shipping.first_name: {type: string, empty: ""}
      shipping.last_name: {type: string, empty: ""}
      shipping.company: {type: string, empty: ""}
      shipping.address_1: {type: string, empty: ""}
      shipping.address_2: {type: string, empty: ""}
      shipping.city: {type: string, empty: ""}
      shipping.state: {type: string, empty: ""}
      shipping.postcode: {type: string, empty: ""}
      shipping.country: {type: string, empty: ""}
      shipping.phone: {type: string, empty: ""}
      date_modified_gmt: {type: timestamptz, utc_as: iso, read_only: true}
  orders:
    title: Orders
    filters: [search, include, exclude, after, dates_are_gmt]
    list: /orders?status=any&orderby=id&order=asc&per_page=100
    item: /orders/${id}
    changes:
      query: {dates_are_gmt: true, modified_after: "${$substring(since, 0, 19)}"}
    changed: date_modified_gmt
    get: {missing_if: body.status = 'trash'}
    delete: true
    effects: {update: once}
    fields:
      id: {type: integer, read_only: true}
      number: {type: string, read_only: true}
      status: {type: string, description: "For example, `processing`, `completed` or `cancelled`."}
      currency: string
      prices_include_tax: {type: boolean, read_only: true}
      total: {type: decimal, read_only: true}
      total_tax: {type: decimal, read_only: true}
      discount_total: {type: decimal, read_only: true}
      discount_tax: {type: decimal, read_only: true}
      shipping_total: {type: decimal, read_only: true}
      shipping_tax: {type: decimal, read_only: true}
      customer_id: {type: integer, description: "An ID from `customers`, or 0 for a guest."}
      customer_note: {type: string, empty: ""}
      payment_method: {type: string, empty: "", description: An ID from `payment_methods`.}
      transaction_id: {type: string, empty: ""}
      set_paid: {type: boolean, write_only: true, description: "Marks the order as paid, and reduces the stock."}
      billing: object
      billing.first_name: {type: string, empty: ""}
      billing.last_name: {type: string, empty: ""}
      billing.company: {type: string, empty: ""}
      billing.address_1: {type: string, empty: ""}
      billing.address_2: {type: string, empty: ""}
      billing.city: {type: string, empty: ""}
      billing.state: {type: string, empty: ""}
      billing.postcode: {type: string, empty: ""}
      billing.country: {type: string, empty: ""}
      billing.phone: {type: string, empty: ""}
      shipping: object
      shipping.first_name: {type: string, empty: ""}
      shipping.last_name: {type: string, empty: ""}
      shipping.company: {type: string, empty: ""}
      shipping.address_1: {type: string, empty: ""}
      shipping.address_2: {type: string, empty: ""}
      shipping.city: {type: string, empty: ""}
      shipping.state: {type: string, empty: ""}
      shipping.postcode: {type: string, empty: ""}
      shipping.country: {type: string, empty: ""}
      shipping.phone: {type: string, empty: ""}
      line_items: {type: array, decimal_members: [price, subtotal, subtotal_tax, total, total_tax], html_members: [name, parent_name], description: "A line takes a `product_id` from `products` and, for a variation, a `variation_id` from `variations`. Its `id` identifies the line, not the product."}
      shipping_lines: {type: array, decimal_members: [total, total_tax]}
      fee_lines: {type: array, decimal_members: [total, total_tax]}
      coupon_lines: {type: array, decimal_members: [discount, discount_tax], html_members: [code]}
      tax_lines: {type: array, read_only: true, decimal_members: [rate_percent, tax_total, shipping_tax_total], description: A line's `rate_id` is an ID from `taxes`.}
      refunds: {type: array, read_only: true, decimal_members: [total, total_tax], description: "The `id` and the negative `total` of each refund. The order's own `total` stays as it was."}
      date_created_gmt: {type: timestamptz, utc_as: iso, read_only: true}
      date_paid_gmt: {type: timestamptz, utc_as: iso, read_only: true}
      date_completed_gmt: {type: timestamptz, utc_as: iso, read_only: true}
      date_modified_gmt: {type: timestamptz, utc_as: iso, read_only: true}
  refunds:
    title: Refunds
    summary: The refunds of all orders. A refund cannot be changed.
    list: /refunds?orderby=id&order=asc&per_page=100
    changes:
      query: {dates_are_gmt: true, after: "${$substring(since, 0, 19)}"}
    changed: date_created_gmt
    item: /orders/${record.parent_id}/refunds/${id}
    get: {path: "/refunds?include=${id}"}
    create: {path: "/orders/${values.parent_id}/refunds"}
    update: false
    delete: {query: {force: true}}
    # A refund shows its lines with new IDs and negative amounts.
    read_as: {line_items: false}
    fields:
      id: {type: integer, read_only: true}
      parent_id: {type: integer, required: true, description: An ID from `orders`.}
      amount: {type: decimal, description: The positive total with tax. It defaults to the sum of the lines.}
      reason: {type: string, empty: ""}
      api_refund: {type: boolean, write_only: true, description: Whether the payment gateway pays the amount back. The default is true.}
      api_restock: {type: boolean, write_only: true, description: Whether the refunded items return to the stock. The default is true.}
      refunded_payment: {type: boolean, read_only: true}
      line_items: {type: array, decimal_members: [price, subtotal, subtotal_tax, total, total_tax], html_members: [name, parent_name], description: "A new refund takes the `id` of an order's line, with `quantity`, `refund_total` and `refund_tax`. Reads show negative quantities and totals."}
      shipping_lines: {type: array, read_only: true, decimal_members: [total, total_tax]}
      fee_lines: {type: array, read_only: true, decimal_members: [total, total_tax]}
      tax_lines: {type: array, read_only: true, decimal_members: [rate_percent, tax_total, shipping_tax_total]}
      date_created_gmt: {type: timestamptz, utc_as: iso, read_only: true}
  taxes:
    title: Tax rates
    filters: [class]
    list: /taxes?orderby=id&order=asc&per_page=100
    item: /taxes/${id}
    delete: {query: {force: true}}
    fields:
      id: {type: integer, read_only: true}
      name: {type: string, empty: ""}
      rate: {type: decimal, description: A percentage.}
      class: {type: string, description: A `slug` from `tax_classes`.}
      country: {type: string, empty: "", description: "An ISO code, or null for all countries."}
      state: {type: string, empty: ""}
      shipping: {type: boolean, description: Whether the rate also applies to shipping.}
      compound: boolean
  tax_classes:
    title: Tax classes
    filters: []
    list: /taxes/classes
    by: none
    id: slug
    update: false
    sync: false
    fields:
      slug: {type: string, read_only: true}
      name: {type: string, required: true}
  payment_methods:
    title: Payment methods
    filters: []
    list: /payment_gateways?_fields=id,title,method_title,enabled
    by: none
    create: false
    update: false
    sync: false
    fields:
      id: {type: string, description: The value of an order's `payment_method`.}
      title: string
      method_title: string
      enabled: boolean
  countries:
    title: Countries and states
    filters: []
    list: /data/countries
    item: /data/countries/${id}
    by: none
    id: code
    create: false
    update: false
    sync: false
    fields:
      code: {type: string, description: "The ISO code, such as `DE`."}
      name: {type: string, html: true}
      states: {type: array, html_members: [name], description: Objects with a `code` and a `name`.}
  coupons:
    title: Coupons
    list: /coupons?orderby=id&order=asc&per_page=100
    item: /coupons/${id}
    changes:
      query: {dates_are_gmt: true, modified_after: "${$substring(since, 0, 19)}"}
    changed: date_modified_gmt
    untracked: [usage_count, used_by]
    find: {fields: [code], query: {code: "${match.code}"}}
    delete: {query: {force: true}}
    fields:
      id: {type: integer, read_only: true}
      code: {type: string, required: true, html: true}
      amount: decimal
      discount_type: {type: string, description: "For example, `percent` or `fixed_cart`."}
      description: {type: string, empty: ""}
      usage_count: {type: integer, read_only: true}
      date_modified_gmt: {type: timestamptz, utc_as: iso, read_only: true}
webhooks:
  changes:
    summary: A product, order, customer or coupon was created or updated. Use one listener for each of these types.
    auth: hmac
    preset: woocommerce
    reply: accepted
    record_key: id
    source_version: date_modified_gmt & 'Z'
  events:
    summary: Any topic, including deletions.
    auth: hmac
    preset: woocommerce
    reply: accepted
