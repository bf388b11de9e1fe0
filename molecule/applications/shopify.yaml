protocol: http
title: Shopify
application:
  summary: Products, variants, customers, orders and locations of a Shopify store.
  search_terms: [shop, store, e-commerce]
  maturity: mock
  setup:
    - Create an app in the Dev Dashboard of the organization that owns the store.
    - Give its version the scopes that your steps need, such as `read_products`, and install it on the store. To list or sync orders, request `read_all_orders` too.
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
    - New variants, changes of stock, fulfillments, metafields and bulk operations are left out.
  sources:
    sign-in: https://shopify.dev/docs/apps/build/authentication-authorization/client-secrets
    queries, filters and mutations, in the schema of 2026-10: https://www.npmjs.com/package/@shopify/dev-mcp/v/1.16.0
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
          nodes { id title price compareAtPrice barcode inventoryQuantity inventoryItem { id sku } product { id } updatedAt }
          pageInfo { hasNextPage endCursor } }
          size: productVariantsCount(limit: 25001) { count } }
    changes:
      path: /graphql.json
      body:
        query: >-
          query($after: String, $search: String) { page: productVariants(first: 100, after: $after, sortKey: ID, query: $search) {
          nodes { id title price compareAtPrice barcode inventoryQuantity inventoryItem { id sku } product { id } updatedAt }
          pageInfo { hasNextPage endCursor } }
          size: productVariantsCount(limit: 25001) { count } }
        variables: {search: "updated_at:>='${since}'"}
    get:
      body:
        query: >-
          query($id: ID!) { record: productVariant(id: $id) {
          id title price compareAtPrice barcode inventoryQuantity inventoryItem { id sku } product { id } updatedAt } }
        variables: {id: "${id}"}
    create: false
    update:
      body:
        query: >-
          mutation($product: ID!, $values: [ProductVariantsBulkInput!]!) {
          write: productVariantsBulkUpdate(productId: $product, variants: $values) { userErrors { field message }
          record: productVariants { id title price compareAtPrice barcode inventoryQuantity inventoryItem { id sku } product { id } updatedAt } } }
        variables: {product: "${record.product.id}", values: ["${$merge([values, {'id': id}])}"]}
    fields:
      id: {type: string, read_only: true}
      title: {type: string, read_only: true}
      price: decimal
      compareAtPrice: decimal
      barcode: string
      inventoryQuantity: {type: integer, read_only: true}
      inventoryItem.id: {type: string, read_only: true}
      inventoryItem.sku: string
      product.id: {type: string, read_only: true}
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
    # A hidden order would look deleted, so a list and an empty read need the scope.
    error_if: data.write.userErrors or ($exists(data.app) and $not($exists(data.record.id)) and $not('read_all_orders' in data.app.accessScopes.handle))
    error_reason: "data.write.userErrors ?? 'the app lacks the scope read_all_orders, so Shopify hides orders older than 60 days; request the scope, or use the step recent_orders'"
    list:
      path: /graphql.json
      body:
        query: >-
          query($after: String) { page: orders(first: 50, after: $after, sortKey: ID) {
          nodes { id name email note poNumber tags displayFinancialStatus displayFulfillmentStatus createdAt cancelledAt updatedAt
          currentTotalPriceSet { shopMoney { amount currencyCode } } currentTotalTaxSet { shopMoney { amount } }
          billingAddress { firstName lastName company address1 address2 zip city provinceCode countryCode: countryCodeV2 }
          shippingAddress { firstName lastName company address1 address2 zip city provinceCode countryCode: countryCodeV2 } }
          pageInfo { hasNextPage endCursor } }
          size: ordersCount(limit: 25001) { count } app: currentAppInstallation { accessScopes { handle } } }
    changes:
      path: /graphql.json
      body:
        query: >-
          query($after: String, $search: String) { page: orders(first: 50, after: $after, sortKey: ID, query: $search) {
          nodes { id name email note poNumber tags displayFinancialStatus displayFulfillmentStatus createdAt cancelledAt updatedAt
          currentTotalPriceSet { shopMoney { amount currencyCode } } currentTotalTaxSet { shopMoney { amount } }
          billingAddress { firstName lastName company address1 address2 zip city provinceCode countryCode: countryCodeV2 }
          shippingAddress { firstName lastName company address1 address2 zip city provinceCode countryCode: countryCodeV2 } }
          pageInfo { hasNextPage endCursor } }
          size: ordersCount(limit: 25001, query: $search) { count } app: currentAppInstallation { accessScopes { handle } } }
        variables: {search: "updated_at:>='${since}'"}
    get:
      missing_if: $type(body.data.record) = 'null' and $not($exists(body.errors)) and 'read_all_orders' in body.data.app.accessScopes.handle
      body:
        query: >-
          query($id: ID!) { record: order(id: $id) {
          id name email note poNumber tags displayFinancialStatus displayFulfillmentStatus createdAt cancelledAt updatedAt
          currentTotalPriceSet { shopMoney { amount currencyCode } } currentTotalTaxSet { shopMoney { amount } }
          billingAddress { firstName lastName company address1 address2 zip city provinceCode countryCode: countryCodeV2 }
          shippingAddress { firstName lastName company address1 address2 zip city provinceCode countryCode: countryCodeV2 } }
          app: currentAppInstallation { accessScopes { handle } } }
        variables: {id: "${id}"}
    create:
      body:
        query: >-
          mutation($values: OrderCreateOrderInput!) { write: orderCreate(order: $values) { userErrors { field message }
          record: order { id name email note poNumber tags displayFinancialStatus displayFulfillmentStatus createdAt cancelledAt updatedAt
          currentTotalPriceSet { shopMoney { amount currencyCode } } currentTotalTaxSet { shopMoney { amount } }
          billingAddress { firstName lastName company address1 address2 zip city provinceCode countryCode: countryCodeV2 }
          shippingAddress { firstName lastName company address1 address2 zip city provinceCode countryCode: countryCodeV2 } } } }
        variables: {values: "${values}"}
    update:
      body:
        query: >-
          mutation($values: OrderInput!) { write: orderUpdate(input: $values) { userErrors { field message }
          record: order { id name email note poNumber tags displayFinancialStatus displayFulfillmentStatus createdAt cancelledAt updatedAt
          currentTotalPriceSet { shopMoney { amount currencyCode } } currentTotalTaxSet { shopMoney { amount } }
          billingAddress { firstName lastName company address1 address2 zip city provinceCode countryCode: countryCodeV2 }
          shippingAddress { firstName lastName company address1 address2 zip city provinceCode countryCode: countryCodeV2 } } } }
        variables: {values: "${$merge([values, {'id': id}])}"}
    fields:
      id: {type: string, read_only: true}
      name: string
      email: string
      note: string
      poNumber: string
      tags: array
      displayFinancialStatus: {type: string, read_only: true}
      displayFulfillmentStatus: {type: string, read_only: true}
      currentTotalPriceSet: {type: object, read_only: true, decimal_members: [shopMoney.amount]}
      currentTotalTaxSet: {type: object, read_only: true, decimal_members: [shopMoney.amount]}
      lineItems: {type: array, write_only: true}
      billingAddress: object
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
          query($after: String, $search: String) { page: orders(first: 50, after: $after, sortKey: ID, query: $search) {
          nodes { id name email note poNumber tags displayFinancialStatus displayFulfillmentStatus createdAt cancelledAt updatedAt
          currentTotalPriceSet { shopMoney { amount currencyCode } } currentTotalTaxSet { shopMoney { amount } }
          billingAddress { firstName lastName company address1 address2 zip city provinceCode countryCode: countryCodeV2 }
          shippingAddress { firstName lastName company address1 address2 zip city provinceCode countryCode: countryCodeV2 } }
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
          query($id: ID!, $after: String) { order(id: $id) { lineItems(first: 100, after: $after) {
          nodes { id title sku quantity currentQuantity originalUnitPriceSet { shopMoney { amount currencyCode } }
          discountedUnitPriceAfterAllDiscountsSet { shopMoney { amount } } }
          pageInfo { hasNextPage endCursor } } } }
        variables: {id: "${order}"}
      by: cursor
      items: data.order.lineItems.nodes
      next: data.order.lineItems.pageInfo.endCursor
      more: data.order.lineItems.pageInfo.hasNextPage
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
