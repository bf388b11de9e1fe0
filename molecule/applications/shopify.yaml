protocol: http
title: Shopify
application:
  summary: Products, variants, stock, customers and orders of a Shopify store, with their fulfillments, payments and refunds.
  search_terms: [shop, store, e-commerce]
  maturity: mock
  setup:
    - Create an app in the Dev Dashboard of the organization that owns the store.
    - Give its version the scopes that your steps need, such as `read_products`, and install it on the store. Orders need `read_customers` too, and their lines `read_products`. To list or sync orders, request `read_all_orders`.
    - Copy the client ID and the client secret from the app's settings.
  notes:
    - The steps use version 2026-10 of the GraphQL Admin API. IDs have the form `gid://shopify/Product/7`.
    - A read returns only the listed fields. For others, change the queries under `overrides`, or post your own query to `/graphql.json` with `http.paginate` or `http.request` on the same connection.
    - Shopify limits the cost of queries, not their number. A throttled request is sent again, and a write with `userErrors` fails.
    - Shopify documents a limit of 25,000 records for a list, but not what happens there. A list that ends at the limit although the store has more fails. In such a store, list the changes with `since`.
    - Shopify cannot count the changed variants, so each list of variants fails in a store that has more than 25,000.
    - Without the scope `read_all_orders`, Shopify hides orders that are older than 60 days. `orders.list` and a sync of orders then fail, and so does `orders.get` for an order that it cannot find. `recent_orders` lists the visible orders without that scope.
    - An order has no lines when it is read, so that none is cut off. Read them with `order_lines`. A new order takes them in `lineItems`.
    - A new line's `variantId` is an ID from `variants`, and its `productId` is an ID from `products`. If a line has both, the variant decides the product.
    - Shopify filters the changes of customers by whole days, so their list with `since` starts a day earlier.
    - The secret of an app's webhooks is its client secret. Their bodies have other field names than the steps, such as `updated_at`.
    - Webhooks may arrive out of order, so their `updated_at` is the record's version. Only third-party quotations of Shopify's documentation confirm this.
    - Shopify has no list of tax rates, and no invoices. An order, its lines and its shipping lines each name their taxes. Amounts are in the store's currency.
    - "`stock_levels` has the variants that one location stocks. A sync matches them by `sku`, and needs `create: false`. Each poll reads all levels. An update is sent again if a sale changes the quantity meanwhile."
    - A new variant needs `product.id` and `optionValues`. Give a new product its options in `productOptions`.
    - Shopify remembers an idempotency key for 24 hours. Within that time, `refund` and `set_stock` are sent again safely after a lost response. For `fulfill`, look in `order_fulfillments` with a `verify`.
    - An update of an order's `shippingAddress` keeps the members that you leave out. Its `name`, `customer` and `billingAddress` cannot be updated.
    - Edits of an order's lines, returns, metafields and bulk operations are left out.
    - The [order-to-cash template](../order-to-cash.md) can take this store's orders. Its mapping was tested only against a mock of Shopify. It books in the store's currency and by UTC days, and books an order's payment once the order is fully paid.
    - In the template, an edit or a refund without money corrects the order. If you then return the overpaid amount, or collect the rest, book that payment in the ERP yourself. A shipped order is fulfilled without a tracking number or an email.
    - The template fails an order that has a return, an exchange, a refund as store credit, a product without a SKU or more than 80 lines. Book such an order by hand.
  sources:
    sign-in: https://shopify.dev/docs/apps/build/authentication-authorization/client-secrets
    queries, filters and mutations, in the schema of 2026-10: https://www.npmjs.com/package/@shopify/dev-mcp/v/1.16.0
    signs of an agreement's sales, read in a third party's quotation: https://shopify.dev/docs/api/admin-graphql/latest/queries/order
    idempotency keys: https://shopify.dev/docs/api/usage/implementing-idempotency
    headers: https://www.npmjs.com/package/@shopify/shopify-api/v/13.1.0
    rate limits: https://shopify.dev/docs/apps/build/apis/graphql-admin/rate-limits
    paging limit and counts, read in a third-party copy: https://shopify.dev/api/usage/limits
    search syntax: https://shopify.dev/docs/api/usage/search-syntax
    webhooks: https://shopify.dev/docs/apps/build/webhooks
    order of webhooks, read only in quotations by third parties: https://shopify.dev/docs/apps/build/webhooks
    duplicate webhooks: https://shopify.dev/docs/apps/build/webhooks/ignore-duplicates
connection:
  ask:
    shop: {title: Store name, description: The part of the store's address before .myshopify.com., example: acme, pattern: "[A-Za-z0-9][A-Za-z0-9-]*"}
    client: {title: Client ID, description: The client ID in the app's settings.}
  credentials:
    secret: {title: Client secret, description: The client secret in the app's settings.}
  options:
    auth: {type: oauth2.client_credentials, client: "{client}", as: form, header: X-Shopify-Access-Token}
    test: {method: POST, path: /graphql.json, body: {query: "query { shop { name } }"}}
    idempotency_key_lifetime: 24h
  environment:
    base_url: https://{shop}.myshopify.com/admin/api/2026-10
    token_url: https://{shop}.myshopify.com/admin/oauth/access_token
    credential: "{secret}"
# Each query names its root field `page`, `record` or `write`, so that these settings fit all of them.
defaults:
  check_id: false
  decimals: string
  filters: []
  by: cursor
  parameter: variables.after
  items: data.page.nodes
  next: data.page.pageInfo.endCursor
  more: data.page.pageInfo.hasNextPage
  # A count may lag behind its list, so it applies only beyond the paging limit.
  total: "data.size.count > 25000 ? 25001 : false"
  error_if: data.write.userErrors
  error_reason: data.write.userErrors
  item: /graphql.json
  get: {result: data.record, missing_if: $type(body.data.record) = 'null' and $not($exists(body.errors))}
  create: {path: /graphql.json, result: data.write.record}
  update: {method: POST, result: data.write.record}
  effects: {update: idempotent}
records:
  products:
    title: Products
    list:
      path: /graphql.json
      body:
        query: >-
          query($after: String, $search: String) { page: products(first: 100, after: $after, sortKey: ID, query: $search) {
          nodes { id title handle status vendor productType descriptionHtml tags updatedAt }
          pageInfo { hasNextPage endCursor } }
          size: productsCount(limit: 25001, query: $search) { count } }
        variables: {search: "status:active,archived,draft,unlisted"}
    changes:
      path: /graphql.json
      body:
        query: >-
          query($after: String, $search: String) { page: products(first: 100, after: $after, sortKey: ID, query: $search) {
          nodes { id title handle status vendor productType descriptionHtml tags updatedAt }
          pageInfo { hasNextPage endCursor } }
          size: productsCount(limit: 25001, query: $search) { count } }
        variables: {search: "status:active,archived,draft,unlisted AND updated_at:>='${since}'"}
    find:
      fields: [handle]
      path: /graphql.json
      body:
        query: >-
          query($key: ProductIdentifierInput!) { record: productByIdentifier(identifier: $key) {
          id title handle status vendor productType descriptionHtml tags updatedAt } }
        variables: {key: {handle: "${match.handle}"}}
      by: none
      items: "$exists(data) ? [data.record[$exists(id)]]"
    get:
      body:
        query: >-
          query($id: ID!) { record: product(id: $id) {
          id title handle status vendor productType descriptionHtml tags updatedAt } }
        variables: {id: "${id}"}
    create:
      body:
        query: >-
          mutation($values: ProductCreateInput!) { write: productCreate(product: $values) { userErrors { field message }
          record: product { id title handle status vendor productType descriptionHtml tags updatedAt } } }
        variables: {values: "${values}"}
    update:
      body:
        query: >-
          mutation($values: ProductUpdateInput!) { write: productUpdate(product: $values) { userErrors { field message }
          record: product { id title handle status vendor productType descriptionHtml tags updatedAt } } }
        variables: {values: "${$merge([values, {'id': id}])}"}
    delete:
      method: POST
      body:
        query: "mutation($values: ProductDeleteInput!) { write: productDelete(input: $values) { userErrors { field message } } }"
        variables: {values: {id: "${id}"}}
    fields:
      id: {type: string, read_only: true}
      title: {type: string, required: true}
      handle: string
      status: {type: string, enum: [ACTIVE, ARCHIVED, DRAFT, UNLISTED]}
      vendor: string
      productType: string
      descriptionHtml: string
      productOptions: {type: array, write_only: true, create_only: true, description: "The options of its variants, each with a `name` and a list `values` of objects with a `name`."}
      tags: array
      updatedAt: {type: timestamptz, read_only: true}
  variants:
    title: Product variants
    error_if: data.write.userErrors or data.size.count > 25000
    error_reason: "data.write.userErrors ?? 'the store has more than 25,000 variants, which is the limit of a list; read them by their IDs'"
    list:
      path: /graphql.json
      body:
        query: >-
          query($after: String) { page: productVariants(first: 100, after: $after, sortKey: ID) {
          nodes { id title price compareAtPrice barcode taxable selectedOptions { name value } inventoryQuantity inventoryItem { id sku tracked } product { id } updatedAt }
          pageInfo { hasNextPage endCursor } }
          size: productVariantsCount(limit: 25001) { count } }
    changes:
      path: /graphql.json
      body:
        query: >-
          query($after: String, $search: String) { page: productVariants(first: 100, after: $after, sortKey: ID, query: $search) {
          nodes { id title price compareAtPrice barcode taxable selectedOptions { name value } inventoryQuantity inventoryItem { id sku tracked } product { id } updatedAt }
          pageInfo { hasNextPage endCursor } }
          size: productVariantsCount(limit: 25001) { count } }
        variables: {search: "updated_at:>='${since}'"}
    get:
      body:
        query: >-
          query($id: ID!) { record: productVariant(id: $id) {
          id title price compareAtPrice barcode taxable selectedOptions { name value } inventoryQuantity inventoryItem { id sku tracked } product { id } updatedAt } }
        variables: {id: "${id}"}
    find:
      fields: [inventoryItem.sku]
      path: /graphql.json
      body:
        query: >-
          query($after: String, $search: String) { page: productVariants(first: 100, after: $after, sortKey: ID, query: $search) {
          nodes { id title price compareAtPrice barcode taxable selectedOptions { name value } inventoryQuantity inventoryItem { id sku tracked } product { id } updatedAt }
          pageInfo { hasNextPage endCursor } } }
        variables: {search: "sku:${$serialize($string(match.inventoryItem.sku))}"}
    create:
      body:
        query: >-
          mutation($product: ID!, $values: [ProductVariantsBulkInput!]!) {
          write: productVariantsBulkCreate(productId: $product, variants: $values) { userErrors { field message }
          record: productVariants { id title price compareAtPrice barcode taxable selectedOptions { name value } inventoryQuantity inventoryItem { id sku tracked } product { id } updatedAt } } }
        variables:
          product: "${$require(values.product.id, 'a new variant needs product.id')}"
          values: ["${$sift(values, function($value, $name) { $name != 'product' })}"]
    update:
      body:
        query: >-
          mutation($product: ID!, $values: [ProductVariantsBulkInput!]!) {
          write: productVariantsBulkUpdate(productId: $product, variants: $values) { userErrors { field message }
          record: productVariants { id title price compareAtPrice barcode taxable selectedOptions { name value } inventoryQuantity inventoryItem { id sku tracked } product { id } updatedAt } } }
        variables:
          product: "${record.product.id}"
          values: ["${$merge([$sift(values, function($value, $name) { $name != 'product' }), {'id': id}])}"]
    fields:
      id: {type: string, read_only: true}
      title: {type: string, read_only: true}
      price: decimal
      compareAtPrice: decimal
      barcode: string
      inventoryQuantity: {type: integer, read_only: true}
      inventoryItem.id: {type: string, read_only: true}
      inventoryItem.sku: string
      inventoryItem.tracked: boolean
      taxable: boolean
      selectedOptions: {type: array, read_only: true}
      optionValues: {type: array, write_only: true, description: "A `name` and an `optionName` for each of the product's options."}
      product.id: {type: string, description: "The `id` of a record in `products`, which cannot be changed."}
      updatedAt: {type: timestamptz, read_only: true}
  customers:
    title: Customers
    list:
      path: /graphql.json
      body:
        query: >-
          query($after: String) { page: customers(first: 100, after: $after, sortKey: ID) {
          nodes { id email phone firstName lastName note tags taxExempt updatedAt }
          pageInfo { hasNextPage endCursor } }
          size: customersCount(limit: 25001) { count } }
    changes:
      path: /graphql.json
      body:
        query: >-
          query($after: String, $search: String) { page: customers(first: 100, after: $after, sortKey: ID, query: $search) {
          nodes { id email phone firstName lastName note tags taxExempt updatedAt }
          pageInfo { hasNextPage endCursor } }
          size: customersCount(limit: 25001, query: $search) { count } }
        variables: {search: "updated_at:>='${$substring($fromMillis(since_ms - 86400000), 0, 10)}'"}
    find:
      fields: [email]
      path: /graphql.json
      body:
        query: >-
          query($after: String, $search: String) { page: customers(first: 100, after: $after, sortKey: ID, query: $search) {
          nodes { id email phone firstName lastName note tags taxExempt updatedAt }
          pageInfo { hasNextPage endCursor } } }
        variables: {search: "email:${$serialize($string(match.email))}"}
    get:
      body:
        query: >-
          query($id: ID!) { record: customer(id: $id) {
          id email phone firstName lastName note tags taxExempt updatedAt } }
        variables: {id: "${id}"}
    create:
      body:
        query: >-
          mutation($values: CustomerInput!) { write: customerCreate(input: $values) { userErrors { field message }
          record: customer { id email phone firstName lastName note tags taxExempt updatedAt } } }
        variables: {values: "${values}"}
    update:
      body:
        query: >-
          mutation($values: CustomerInput!) { write: customerUpdate(input: $values) { userErrors { field message }
          record: customer { id email phone firstName lastName note tags taxExempt updatedAt } } }
        variables: {values: "${$merge([values, {'id': id}])}"}
    delete:
      method: POST
      body:
        query: "mutation($values: CustomerDeleteInput!) { write: customerDelete(input: $values) { userErrors { field message } } }"
        variables: {values: {id: "${id}"}}
    fields:
      id: {type: string, read_only: true}
      email: string
      phone: string
      firstName: string
      lastName: string
      note: string
      tags: array
      taxExempt: boolean
      updatedAt: {type: timestamptz, read_only: true}
  orders:
    title: Orders
    params:
      first_day: {description: "The day from which on the listed orders were created, in UTC.", required: false}
    read_as: {customer: false}
    # A hidden order would look deleted, so a list and an empty read need the scope.
    error_if: data.write.userErrors or ($exists(data.app) and $not($exists(data.record.id)) and $not('read_all_orders' in data.app.accessScopes.handle))
    error_reason: "data.write.userErrors ?? 'the app lacks the scope read_all_orders, so Shopify hides orders older than 60 days; request the scope, or use the step recent_orders'"
    list:
      path: /graphql.json
      body:
        query: >-
          query($after: String, $search: String) { page: orders(first: 25, after: $after, sortKey: ID, query: $search) {
          nodes { id name email note poNumber tags displayFinancialStatus displayFulfillmentStatus createdAt cancelledAt updatedAt
          customer { id email phone firstName lastName } cancelReason test taxesIncluded discountCodes paymentGatewayNames
          currentTotalPriceSet { shopMoney { amount currencyCode } } currentTotalTaxSet { shopMoney { amount } }
          currentShippingPriceSet { shopMoney { amount } } currentTotalDiscountsSet { shopMoney { amount } }
          totalReceivedSet { shopMoney { amount } } totalRefundedSet { shopMoney { amount } }
          currentTaxLines { title rate priceSet { shopMoney { amount } } }
          billingAddress { firstName lastName company address1 address2 zip city phone provinceCode countryCode: countryCodeV2 }
          shippingAddress { firstName lastName company address1 address2 zip city phone provinceCode countryCode: countryCodeV2 } }
          pageInfo { hasNextPage endCursor } }
          size: ordersCount(limit: 25001, query: $search) { count } app: currentAppInstallation { accessScopes { handle } } }
        variables:
          search: >-
            ${params.first_day ? "created_at:>='" & params.first_day & "T00:00:00Z'" : null}
    changes:
      path: /graphql.json
      body:
        query: >-
          query($after: String, $search: String) { page: orders(first: 25, after: $after, sortKey: ID, query: $search) {
          nodes { id name email note poNumber tags displayFinancialStatus displayFulfillmentStatus createdAt cancelledAt updatedAt
          customer { id email phone firstName lastName } cancelReason test taxesIncluded discountCodes paymentGatewayNames
          currentTotalPriceSet { shopMoney { amount currencyCode } } currentTotalTaxSet { shopMoney { amount } }
          currentShippingPriceSet { shopMoney { amount } } currentTotalDiscountsSet { shopMoney { amount } }
          totalReceivedSet { shopMoney { amount } } totalRefundedSet { shopMoney { amount } }
          currentTaxLines { title rate priceSet { shopMoney { amount } } }
          billingAddress { firstName lastName company address1 address2 zip city phone provinceCode countryCode: countryCodeV2 }
          shippingAddress { firstName lastName company address1 address2 zip city phone provinceCode countryCode: countryCodeV2 } }
          pageInfo { hasNextPage endCursor } }
          size: ordersCount(limit: 25001, query: $search) { count } app: currentAppInstallation { accessScopes { handle } } }
        variables:
          search: >-
            updated_at:>='${since}'${params.first_day ? " AND created_at:>='" & params.first_day & "T00:00:00Z'" : ""}
    get:
      missing_if: $type(body.data.record) = 'null' and $not($exists(body.errors)) and 'read_all_orders' in body.data.app.accessScopes.handle
      body:
        query: >-
          query($id: ID!) { record: order(id: $id) {
          id name email note poNumber tags displayFinancialStatus displayFulfillmentStatus createdAt cancelledAt updatedAt
          customer { id email phone firstName lastName } cancelReason test taxesIncluded discountCodes paymentGatewayNames
          currentTotalPriceSet { shopMoney { amount currencyCode } } currentTotalTaxSet { shopMoney { amount } }
          currentShippingPriceSet { shopMoney { amount } } currentTotalDiscountsSet { shopMoney { amount } }
          totalReceivedSet { shopMoney { amount } } totalRefundedSet { shopMoney { amount } }
          currentTaxLines { title rate priceSet { shopMoney { amount } } }
          billingAddress { firstName lastName company address1 address2 zip city phone provinceCode countryCode: countryCodeV2 }
          shippingAddress { firstName lastName company address1 address2 zip city phone provinceCode countryCode: countryCodeV2 } }
          app: currentAppInstallation { accessScopes { handle } } }
        variables: {id: "${id}"}
    create:
      body:
        query: >-
          mutation($values: OrderCreateOrderInput!) { write: orderCreate(order: $values) { userErrors { field message }
          record: order { id name email note poNumber tags displayFinancialStatus displayFulfillmentStatus createdAt cancelledAt updatedAt
          customer { id email phone firstName lastName } cancelReason test taxesIncluded discountCodes paymentGatewayNames
          currentTotalPriceSet { shopMoney { amount currencyCode } } currentTotalTaxSet { shopMoney { amount } }
          currentShippingPriceSet { shopMoney { amount } } currentTotalDiscountsSet { shopMoney { amount } }
          totalReceivedSet { shopMoney { amount } } totalRefundedSet { shopMoney { amount } }
          currentTaxLines { title rate priceSet { shopMoney { amount } } }
          billingAddress { firstName lastName company address1 address2 zip city phone provinceCode countryCode: countryCodeV2 }
          shippingAddress { firstName lastName company address1 address2 zip city phone provinceCode countryCode: countryCodeV2 } } } }
        variables: {values: "${values}"}
    update:
      body:
        query: >-
          mutation($values: OrderInput!) { write: orderUpdate(input: $values) { userErrors { field message }
          record: order { id name email note poNumber tags displayFinancialStatus displayFulfillmentStatus createdAt cancelledAt updatedAt
          customer { id email phone firstName lastName } cancelReason test taxesIncluded discountCodes paymentGatewayNames
          currentTotalPriceSet { shopMoney { amount currencyCode } } currentTotalTaxSet { shopMoney { amount } }
          currentShippingPriceSet { shopMoney { amount } } currentTotalDiscountsSet { shopMoney { amount } }
          totalReceivedSet { shopMoney { amount } } totalRefundedSet { shopMoney { amount } }
          currentTaxLines { title rate priceSet { shopMoney { amount } } }
          billingAddress { firstName lastName company address1 address2 zip city phone provinceCode countryCode: countryCodeV2 }
          shippingAddress { firstName lastName company address1 address2 zip city phone provinceCode countryCode: countryCodeV2 } } } }
        # Shopify overwrites the whole address.
        variables:
          values: >-
            ${$merge([values, {'id': id}, $type(values.shippingAddress) = 'object'
            ? {'shippingAddress': $merge([{}, record.shippingAddress ?? {}, values.shippingAddress])} : {}])}
    fields:
      id: {type: string, read_only: true}
      name: {type: string, create_only: true}
      customer: {type: object, create_only: true, description: "The customer, or null for a guest. A new order takes `{toAssociate: {id: ID}}`."}
      email: string
      note: string
      poNumber: string
      tags: array
      displayFinancialStatus: {type: string, read_only: true}
      displayFulfillmentStatus: {type: string, read_only: true}
      currentTotalPriceSet: {type: object, read_only: true, decimal_members: [shopMoney.amount]}
      currentTotalTaxSet: {type: object, read_only: true, decimal_members: [shopMoney.amount]}
      currentShippingPriceSet: {type: object, read_only: true, decimal_members: [shopMoney.amount]}
      currentTotalDiscountsSet: {type: object, read_only: true, decimal_members: [shopMoney.amount]}
      totalReceivedSet: {type: object, read_only: true, decimal_members: [shopMoney.amount]}
      totalRefundedSet: {type: object, read_only: true, decimal_members: [shopMoney.amount]}
      currentTaxLines: {type: array, read_only: true, decimal_members: [rate, priceSet.shopMoney.amount]}
      taxesIncluded: {type: boolean, create_only: true, description: Whether the prices include their taxes.}
      discountCodes: {type: array, read_only: true}
      paymentGatewayNames: {type: array, read_only: true}
      test: {type: boolean, create_only: true}
      cancelReason: {type: string, read_only: true}
      lineItems: {type: array, write_only: true, create_only: true}
      billingAddress: {type: object, create_only: true}
      shippingAddress: object
      createdAt: {type: timestamptz, read_only: true}
      cancelledAt: {type: timestamptz, read_only: true}
      updatedAt: {type: timestamptz, read_only: true}
  locations:
    title: Locations
    list:
      path: /graphql.json
      body:
        query: >-
          query($after: String) { page: locations(first: 100, after: $after, sortKey: ID, includeInactive: true, includeLegacy: true) {
          nodes { id name isActive address { address1 zip city countryCode } }
          pageInfo { hasNextPage endCursor } } }
    get:
      body:
        query: >-
          query($id: ID!) { record: location(id: $id) {
          id name isActive address { address1 zip city countryCode } } }
        variables: {id: "${id}"}
    create: false
    update: false
    fields:
      id: string
      name: string
      isActive: boolean
      address: object
  stock_levels:
    title: Stock levels
    params:
      location: {description: The `id` of a record in `locations`.}
    error_if: data.write.userErrors or data.size.count > 25000
    error_reason: "data.write.userErrors ?? 'the store has more than 25,000 variants, which is the limit of a list; use the step set_stock'"
    list:
      path: /graphql.json
      body:
        query: >-
          query($location: ID!, $after: String) { location(id: $location) { page: inventoryLevels(first: 100, after: $after) {
          nodes { id item { id sku } quantities(names: ["available", "on_hand"]) { name quantity } }
          pageInfo { hasNextPage endCursor } } }
          size: productVariantsCount(limit: 25001) { count } }
        variables: {location: "${params.location}"}
    items: >-
      $exists(data.location.page) ? $list(data.location.page.nodes.{"id": id, "sku": item.sku, "inventoryItemId": item.id,
      "available": quantities[name = "available"].quantity, "onHand": quantities[name = "on_hand"].quantity})
    next: data.location.page.pageInfo.endCursor
    more: data.location.page.pageInfo.hasNextPage
    get:
      body:
        query: >-
          query($id: ID!) { record: inventoryLevel(id: $id) {
          id item { id sku } location { id } quantities(names: ["available", "on_hand"]) { name quantity } } }
        variables: {id: "${id}"}
      result: >-
        data.record.{"id": id, "sku": item.sku, "inventoryItemId": item.id, "locationId": location.id,
        "available": quantities[name = "available"].quantity, "onHand": quantities[name = "on_hand"].quantity}
    create: false
    # Shopify requires a key. The former quantity makes a repeat safe, so each request has a new one.
    update:
      stale_if: "'CHANGE_FROM_QUANTITY_STALE' in body.data.write.userErrors.code"
      body:
        query: >-
          mutation($values: InventorySetQuantitiesInput!, $key: String!) {
          write: inventorySetQuantities(input: $values) @idempotent(key: $key) { userErrors { code field message } } }
        variables:
          key: "${$sha256($string([id, record.available, values.available, $millis()]))}"
          values:
            name: available
            reason: correction
            quantities:
              - inventoryItemId: "${record.inventoryItemId}"
                locationId: "${record.locationId}"
                quantity: "${$require(values.available, 'an update of a stock level needs available')}"
                changeFromQuantity: "${record.available}"
    read_back: true
    fields:
      id: {type: string, read_only: true}
      sku: {type: string, read_only: true}
      inventoryItemId: {type: string, read_only: true}
      available: {type: integer, description: The quantity that can be sold.}
      onHand: {type: integer, read_only: true}
operations:
  recent_orders:
    summary: Read the orders that the app may see. Without the scope `read_all_orders`, those are the orders of the last 60 days.
    effect: pure
    inputs:
      search: {description: "A filter in Shopify's search syntax, such as `updated_at:>='2026-03-01'`.", schema: {type: string}}
    binding:
      path: /graphql.json
      body:
        query: >-
          query($after: String, $search: String) { page: orders(first: 25, after: $after, sortKey: ID, query: $search) {
          nodes { id name email note poNumber tags displayFinancialStatus displayFulfillmentStatus createdAt cancelledAt updatedAt
          customer { id email phone firstName lastName } cancelReason test taxesIncluded discountCodes paymentGatewayNames
          currentTotalPriceSet { shopMoney { amount currencyCode } } currentTotalTaxSet { shopMoney { amount } }
          currentShippingPriceSet { shopMoney { amount } } currentTotalDiscountsSet { shopMoney { amount } }
          totalReceivedSet { shopMoney { amount } } totalRefundedSet { shopMoney { amount } }
          currentTaxLines { title rate priceSet { shopMoney { amount } } }
          billingAddress { firstName lastName company address1 address2 zip city phone provinceCode countryCode: countryCodeV2 }
          shippingAddress { firstName lastName company address1 address2 zip city phone provinceCode countryCode: countryCodeV2 } }
          pageInfo { hasNextPage endCursor } }
          size: ordersCount(limit: 25001, query: $search) { count } }
        variables: {search: "${search}"}
      by: cursor
      items: data.page.nodes
      total: "data.size.count > 25000 ? 25001 : false"
  order_lines:
    summary: Read all lines of an order.
    effect: pure
    inputs:
      order: {required: true, description: The order's ID., schema: {type: string}}
    binding:
      path: /graphql.json
      body:
        query: >-
          query($id: ID!, $after: String) { order(id: $id) { lineItems(first: 50, after: $after) {
          nodes { id title sku quantity currentQuantity originalUnitPriceSet { shopMoney { amount currencyCode } }
          discountedUnitPriceAfterAllDiscountsSet { shopMoney { amount } } variant { id } unfulfilledQuantity
          discountAllocations { allocatedAmountSet { shopMoney { amount } } } taxLines { title rate priceSet { shopMoney { amount } } } }
          pageInfo { hasNextPage endCursor } } } }
        variables: {id: "${order}"}
      by: cursor
      items: data.order.lineItems.nodes
      next: data.order.lineItems.pageInfo.endCursor
      more: data.order.lineItems.pageInfo.hasNextPage
  order_shipping_lines:
    summary: Read the shipping charges of an order, with their taxes.
    effect: pure
    inputs:
      order: {required: true, description: The order's ID., schema: {type: string}}
    binding:
      path: /graphql.json
      body:
        query: >-
          query($id: ID!, $after: String) { record: order(id: $id) { page: shippingLines(first: 50, after: $after) {
          nodes { id title code originalPriceSet { shopMoney { amount } } currentDiscountedPriceSet { shopMoney { amount } }
          taxLines { title rate priceSet { shopMoney { amount } } } }
          pageInfo { hasNextPage endCursor } } } }
        variables: {id: "${order}"}
      by: cursor
      items: data.record.page.nodes
      next: data.record.page.pageInfo.endCursor
      more: data.record.page.pageInfo.hasNextPage
  order_payments:
    summary: Read an order's payment transactions. Money has moved if the `status` is SUCCESS and the `kind` is SALE, CAPTURE or REFUND.
    effect: pure
    inputs:
      order: {required: true, description: The order's ID., schema: {type: string}}
    binding:
      path: /graphql.json
      body:
        query: >-
          query($id: ID!) { record: order(id: $id) { transactions {
          id kind status gateway paymentId processedAt test parentTransaction { id } amountSet { shopMoney { amount currencyCode } } } } }
        variables: {id: "${order}"}
      by: none
      items: data.record.transactions
  order_refunds:
    summary: Read the refunds of an order.
    effect: pure
    inputs:
      order: {required: true, description: The order's ID., schema: {type: string}}
    binding:
      path: /graphql.json
      body:
        query: >-
          query($id: ID!) { record: order(id: $id) { refunds {
          id note processedAt totalRefundedSet { shopMoney { amount currencyCode } }
          transactions(first: 100) { nodes { status gateway amountSet { shopMoney { amount } } } } } } }
        variables: {id: "${order}"}
      by: none
      items: data.record.refunds
  order_agreements:
    summary: Read what an order's placement and each edit, return and refund have added to its sales. A removal has a negative quantity and amount.
    effect: pure
    inputs:
      order: {required: true, description: The order's ID., schema: {type: string}}
    binding:
      path: /graphql.json
      # One agreement with 80 sales is near the cost limit of a query.
      body:
        query: >-
          query($id: ID!, $after: String) { record: order(id: $id) { page: agreements(first: 1, after: $after) {
          nodes { id reason happenedAt ... on RefundAgreement { refund { id } } sales(first: 80) {
          nodes { lineType quantity totalAmount { shopMoney { amount } } totalTaxAmount { shopMoney { amount } }
          taxes { amount { shopMoney { amount } } taxLine { title ratePercentage } }
          ... on ProductSale { lineItem { id sku name } } ... on ShippingLineSale { shippingLine { title } } }
          pageInfo { hasNextPage } } }
          pageInfo { hasNextPage endCursor } } } }
        variables: {id: "${order}"}
      by: cursor
      items: data.record.page.nodes
      next: data.record.page.pageInfo.endCursor
      more: data.record.page.pageInfo.hasNextPage
      error_if: true in [data.record.page.nodes.sales.pageInfo.hasNextPage]
      error_reason: "'the order has more than 80 lines, which this step cannot read; handle it by hand'"
  refund_lines:
    summary: Read the order lines that a refund concerns.
    effect: pure
    inputs:
      refund: {required: true, description: The refund's ID., schema: {type: string}}
    binding:
      path: /graphql.json
      body:
        query: >-
          query($id: ID!, $after: String) { record: refund(id: $id) { page: refundLineItems(first: 100, after: $after) {
          nodes { quantity restockType lineItem { id sku } subtotalSet { shopMoney { amount } } totalTaxSet { shopMoney { amount } } }
          pageInfo { hasNextPage endCursor } } } }
        variables: {id: "${refund}"}
      by: cursor
      items: data.record.page.nodes
      next: data.record.page.pageInfo.endCursor
      more: data.record.page.pageInfo.hasNextPage
  refund_shipping_lines:
    summary: Read the shipping charges that a refund returns.
    effect: pure
    inputs:
      refund: {required: true, description: The refund's ID., schema: {type: string}}
    binding:
      path: /graphql.json
      body:
        query: >-
          query($id: ID!, $after: String) { record: refund(id: $id) { page: refundShippingLines(first: 100, after: $after) {
          nodes { shippingLine { id title } subtotalAmountSet { shopMoney { amount } } taxAmountSet { shopMoney { amount } } }
          pageInfo { hasNextPage endCursor } } } }
        variables: {id: "${refund}"}
      by: cursor
      items: data.record.page.nodes
      next: data.record.page.pageInfo.endCursor
      more: data.record.page.pageInfo.hasNextPage
  order_fulfillments:
    summary: Read the shipments of an order, with their tracking numbers.
    effect: pure
    inputs:
      order: {required: true, description: The order's ID., schema: {type: string}}
    binding:
      path: /graphql.json
      body:
        query: >-
          query($id: ID!) { record: order(id: $id) { fulfillments {
          id name status createdAt deliveredAt totalQuantity trackingInfo { company number url } } } }
        variables: {id: "${order}"}
      by: none
      items: data.record.fulfillments
  fulfillment_lines:
    summary: Read the order lines of a shipment.
    effect: pure
    inputs:
      fulfillment: {required: true, description: The fulfillment's ID., schema: {type: string}}
    binding:
      path: /graphql.json
      body:
        query: >-
          query($id: ID!, $after: String) { record: fulfillment(id: $id) { page: fulfillmentLineItems(first: 100, after: $after) {
          nodes { id quantity lineItem { id sku } }
          pageInfo { hasNextPage endCursor } } } }
        variables: {id: "${fulfillment}"}
      by: cursor
      items: data.record.page.nodes
      next: data.record.page.pageInfo.endCursor
      more: data.record.page.pageInfo.hasNextPage
  fulfillment_orders:
    summary: Read the parts of an order that its locations must ship. `fulfill` takes their IDs.
    effect: pure
    inputs:
      order: {required: true, description: The order's ID., schema: {type: string}}
    binding:
      path: /graphql.json
      body:
        query: >-
          query($id: ID!, $after: String) { record: order(id: $id) { page: fulfillmentOrders(first: 100, after: $after) {
          nodes { id status assignedLocation { name location { id } } }
          pageInfo { hasNextPage endCursor } } } }
        variables: {id: "${order}"}
      by: cursor
      items: data.record.page.nodes
      next: data.record.page.pageInfo.endCursor
      more: data.record.page.pageInfo.hasNextPage
  fulfillment_order_lines:
    summary: Read the lines of a fulfillment order, with their unshipped quantities.
    effect: pure
    inputs:
      fulfillment_order: {required: true, description: The fulfillment order's ID., schema: {type: string}}
    binding:
      path: /graphql.json
      body:
        query: >-
          query($id: ID!, $after: String) { record: fulfillmentOrder(id: $id) { page: lineItems(first: 100, after: $after) {
          nodes { id sku totalQuantity remainingQuantity lineItem { id } }
          pageInfo { hasNextPage endCursor } } } }
        variables: {id: "${fulfillment_order}"}
      by: cursor
      items: data.record.page.nodes
      next: data.record.page.pageInfo.endCursor
      more: data.record.page.pageInfo.hasNextPage
  fulfill:
    summary: Record the shipment of a fulfillment order, or of some of its lines.
    effect: once
    inputs:
      fulfillment_order: {required: true, description: An `id` from `fulfillment_orders`., schema: {type: string}}
      lines: {description: "The shipped lines, each with an `id` from `fulfillment_order_lines` and a `quantity`. Defaults to all that remain.", schema: {type: array}}
      tracking: {description: "The carrier's `company`, and the shipment's `number` and `url`.", schema: {type: object}}
      notify: {description: Whether Shopify emails the customer., schema: {type: boolean, default: false}}
    binding:
      path: /graphql.json
      body:
        query: >-
          mutation($values: FulfillmentInput!) { write: fulfillmentCreate(fulfillment: $values) { userErrors { field message }
          record: fulfillment { id name status totalQuantity trackingInfo { company number url } } } }
        variables:
          values:
            lineItemsByFulfillmentOrder:
              - fulfillmentOrderId: "${fulfillment_order}"
                fulfillmentOrderLineItems: "${lines}"
            trackingInfo: "${tracking}"
            notifyCustomer: "${notify}"
      result: data.write.record
  refund:
    summary: Refund a part of an order. Only the `transactions` return money.
    effect: idempotent
    inputs:
      order: {required: true, description: The order's ID., schema: {type: string}}
      transactions: {required: true, description: "The amounts to return, each with an `amount`, and the `gateway` and the `parentId` of a payment from `order_payments`.", schema: {type: array}}
      lines: {description: "The returned lines, each with a `lineItemId` and a `quantity`.", schema: {type: array}}
      shipping: {description: "The returned shipping charge, as `{amount: 4.90}` or `{fullRefund: true}`.", schema: {type: object}}
      currency: {description: "The currency in which the customer has paid, if it is not the store's.", schema: {type: string}}
      note: {description: The reason for the refund., schema: {type: string}}
      notify: {description: Whether Shopify emails the customer., schema: {type: boolean, default: false}}
    binding:
      path: /graphql.json
      body:
        query: >-
          mutation($values: RefundInput!, $key: String!) { write: refundCreate(input: $values) @idempotent(key: $key) {
          userErrors { field message } record: refund { id note processedAt totalRefundedSet { shopMoney { amount currencyCode } } } } }
        variables:
          values:
            orderId: "${order}"
            transactions: "${($order := order; $list(transactions.$merge([{'orderId': $order, 'kind': 'REFUND'}, $])))}"
            refundLineItems: "${lines}"
            shipping: "${shipping}"
            currency: "${currency}"
            note: "${note}"
            notify: "${notify}"
      idempotency_key: {body: variables.key, format: uuid}
      retry_if: "'IDEMPOTENCY_CONCURRENT_REQUEST' in [errors.extensions.code, data.write.userErrors.code]"
      result: data.write.record
  set_product:
    summary: Create or overwrite the product that has a handle. A list in the values replaces the product's, so other variants are deleted.
    effect: idempotent
    inputs:
      handle: {required: true, description: The product's name in its address., schema: {type: string}}
      values: {required: true, description: "The fields of a `ProductSetInput`, such as `title`, `productOptions` and `variants`.", schema: {type: object}}
    binding:
      path: /graphql.json
      body:
        query: >-
          mutation($key: ProductSetIdentifiers, $values: ProductSetInput!) { write: productSet(identifier: $key, input: $values, synchronous: true) {
          userErrors { field message } record: product { id title handle status } } }
        variables: {key: {handle: "${handle}"}, values: "${$merge([values, {'handle': handle}])}"}
      result: data.write.record
  set_stock:
    summary: Set the quantity of a variant that a location can sell, whatever it is now.
    effect: idempotent
    inputs:
      inventory_item: {required: true, description: A variant's `inventoryItem.id`., schema: {type: string}}
      location: {required: true, description: An `id` from `locations`., schema: {type: string}}
      available: {required: true, description: The new quantity., schema: {type: integer}}
    binding:
      path: /graphql.json
      body:
        query: >-
          mutation($values: InventorySetQuantitiesInput!, $key: String!) {
          write: inventorySetQuantities(input: $values) @idempotent(key: $key) { userErrors { code field message } } }
        variables:
          values:
            name: available
            reason: correction
            quantities:
              - {inventoryItemId: "${inventory_item}", locationId: "${location}", quantity: "${available}", changeFromQuantity: "${null}"}
      idempotency_key: {body: variables.key, format: uuid}
      retry_if: "'IDEMPOTENCY_CONCURRENT_REQUEST' in [errors.extensions.code, data.write.userErrors.code]"
  mark_order_paid:
    summary: Record that an order's open amount was paid outside the store.
    effect: once
    inputs:
      order: {required: true, description: The order's ID., schema: {type: string}}
    binding:
      path: /graphql.json
      body:
        query: >-
          mutation($values: OrderMarkAsPaidInput!) { write: orderMarkAsPaid(input: $values) { userErrors { field message }
          record: order { id displayFinancialStatus } } }
        variables: {values: {id: "${order}"}}
      result: data.write.record
  cancel_order:
    summary: Ask Shopify to cancel an order. It does so in the background, and then sets the order's `cancelledAt`.
    effect: once
    inputs:
      order: {required: true, description: The order's ID., schema: {type: string}}
      refund: {required: true, description: Whether to return the payments., schema: {type: boolean}}
      restock: {required: true, description: Whether to return the items to the stock., schema: {type: boolean}}
      reason: {description: Why the order is cancelled., schema: {type: string, enum: [CUSTOMER, DECLINED, FRAUD, INVENTORY, OTHER, STAFF], default: OTHER}}
      notify: {description: Whether Shopify emails the customer., schema: {type: boolean, default: false}}
    binding:
      path: /graphql.json
      body:
        query: >-
          mutation($id: ID!, $reason: OrderCancelReason!, $restock: Boolean!, $refund: OrderCancelRefundMethodInput, $notify: Boolean) {
          write: orderCancel(orderId: $id, reason: $reason, restock: $restock, refundMethod: $refund, notifyCustomer: $notify) {
          userErrors: orderCancelUserErrors { field message } record: job { id done } } }
        variables: {id: "${order}", reason: "${reason}", restock: "${restock}", refund: {originalPaymentMethodsRefund: "${refund}"}, notify: "${notify}"}
      result: data.write.record
webhooks:
  orders:
    summary: An order was created or updated.
    auth: hmac
    preset: shopify
    reply: accepted
    dedup: "$sha256($string([$trigger.headers.`x-shopify-event-id`, $trigger.headers.`x-shopify-topic`, $]))"
    record_key: id
    source_version: updated_at
  products:
    summary: A product was created or updated.
    auth: hmac
    preset: shopify
    reply: accepted
    dedup: "$sha256($string([$trigger.headers.`x-shopify-event-id`, $trigger.headers.`x-shopify-topic`, $]))"
    record_key: id
    source_version: updated_at
  customers:
    summary: A customer was created or updated.
    auth: hmac
    preset: shopify
    reply: accepted
    dedup: "$sha256($string([$trigger.headers.`x-shopify-event-id`, $trigger.headers.`x-shopify-topic`, $]))"
    record_key: id
    source_version: updated_at
  events:
    summary: Any topic, including deletions.
    auth: hmac
    preset: shopify
    reply: accepted
    dedup: "$sha256($string([$trigger.headers.`x-shopify-event-id`, $trigger.headers.`x-shopify-topic`, $]))"
