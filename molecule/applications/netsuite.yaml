protocol: http
title: NetSuite
application:
  summary: Customers, vendors, items, stock, orders, fulfillments, invoices, payments, credit memos and refunds of a NetSuite account, and SuiteQL queries.
  search_terms: [erp, accounting, oracle, suiteql, suitetalk]
  maturity: mock
  setup:
    - Enable REST web services and OAuth 2.0, and create an integration record with the client credentials grant and the REST web services scope.
    - Upload an RSA certificate under OAuth 2.0 Client Credentials Setup, for a user and a role that may use the records.
    - Copy the integration's client ID and the certificate's ID, and store the certificate's private key.
  notes:
    - A list has only the fields that the profile declares, because NetSuite's own lists hold nothing but IDs. A `get` step returns the whole record with its lines. For other columns, use the `query` step.
    - A list asks for the rows after the last ID on each page, so NetSuite's limit of 100,000 rows for one query does not apply. The `query` step fails at that limit.
    - SuiteQL returns every value as a string. The `query` step outputs null for an empty column that its statement names. With `SELECT *`, a row lacks the columns that are empty in its whole page.
    - A list of changes starts at the day before `since`, because SuiteQL's dates have no time zone.
    - A create or an update outputs only the record's `id`.
    - "`upsert` is in doubt after a lost response, because repeating it may add its lines again. If your values have no sublist, set its `effect` to `idempotent` in `overrides`."
    - "`fulfill_order`, `invoice_order` and `credit_invoice` output no ID. Put your own key into `values.externalId`, and look for it with a `find` step, also in `verify`."
    - "`stock_levels` has the quantities at one location, and is only read. A sync reads all levels at each poll, because they have no change time."
    - "`inventory_items` has the stocked items, including the variations of a matrix item. Read other item types with the `query` step."
    - NetSuite's REST API supports taxes only with SuiteTax, so `tax_codes` needs that feature.
    - NetSuite limits the concurrent requests of a whole account. Set the connection's `concurrency` to Molecule's share.
    - The SuiteQL columns `externalid`, `parent` and `phone`, and the columns of `vendor`, are unconfirmed. Only third parties' queries confirm the stock levels, locations and tax codes, and the conversion of change times to UTC. If a column does not exist, the list fails with `Unknown identifier` instead of reading null.
    - The [order-to-cash template](../order-to-cash.md) can take a shop's orders into this account. Its mapping was tested only against a mock of NetSuite, and only third parties' queries confirm its columns for prices, matrix items and an order's invoices. Your staff fulfills and invoices each order.
    - The template books an order's first payment as a deposit, or applies it to the order's invoices. A refund gets a credit memo and a customer refund. An order that is cancelled before its invoice is closed, and its deposit is refunded.
    - In the template, SuiteTax calculates each tax from the item and the address, and the order fails if its total then differs from the shop's. An order also fails if its lines change after a fulfillment. The shop gets only inventory items that have a base price, and a matrix item has one option, whose values are the SKUs.
  sources:
    sign-in: https://docs.oracle.com/en/cloud/saas/netsuite/ns-online-help/section_162790605110.html
    queries (a third party's copy of Oracle's page): https://github.com/nicb-houseblendio/netsuite-docs/blob/aee00670600552f69163d29a97984fe1feb93df4/corpus/suitetalk-web-services/section_157909186990.md
    paging (a third party's copy of Oracle's page): https://github.com/nicb-houseblendio/netsuite-docs/blob/aee00670600552f69163d29a97984fe1feb93df4/corpus/suitetalk-web-services/section_156414087576.md
    get (a third party's copy of Oracle's page): https://github.com/nicb-houseblendio/netsuite-docs/blob/aee00670600552f69163d29a97984fe1feb93df4/corpus/suitetalk-web-services/section_1545141500.md
    create (a third party's copy of Oracle's page): https://github.com/nicb-houseblendio/netsuite-docs/blob/aee00670600552f69163d29a97984fe1feb93df4/corpus/suitetalk-web-services/section_1545141395.md
    update (a third party's copy of Oracle's page): https://github.com/nicb-houseblendio/netsuite-docs/blob/aee00670600552f69163d29a97984fe1feb93df4/corpus/suitetalk-web-services/section_1545142173.md
    upsert (a third party's copy of Oracle's page): https://github.com/nicb-houseblendio/netsuite-docs/blob/aee00670600552f69163d29a97984fe1feb93df4/corpus/suitetalk-web-services/section_156335203191.md
    columns and transaction types: https://github.com/oracle/netsuite-suitecloud-sdk/tree/master/packages/agent-skills
    transformations: https://docs.oracle.com/en/cloud/saas/netsuite/ns-online-help/section_157901123882.html
    payments: https://docs.oracle.com/en/cloud/saas/netsuite/ns-online-help/article_0224093711.html
    deposits: https://docs.oracle.com/en/cloud/saas/netsuite/ns-online-help/article_0830072110.html
    replacing and closing an order's lines: https://docs.oracle.com/en/cloud/saas/netsuite/ns-online-help/section_159795512874.html
    refunds: https://docs.oracle.com/en/cloud/saas/netsuite/ns-online-help/article_0830082954.html
    tax codes: https://docs.oracle.com/en/cloud/saas/netsuite/ns-online-help/article_0814121722.html
    delete: https://docs.oracle.com/en/cloud/saas/netsuite/ns-online-help/article_0624125335.html
    fields of each record type: https://github.com/oracle/netsuite-suitecloud-sdk/blob/b3ff2a960eb4e2f39d645ba10789d7d583fbf051/packages/agent-skills/netsuite-suitescript-records-reference/references/records.json
    unknown columns: https://github.com/oracle/netsuite-suitecloud-sdk/blob/b3ff2a960eb4e2f39d645ba10789d7d583fbf051/packages/agent-skills/netsuite-sdf-safe-guide/SKILL.md
    references in orders: https://docs.oracle.com/en/cloud/saas/netsuite/ns-online-help/article_161165602348.html
    internal IDs: https://docs.oracle.com/en/cloud/saas/netsuite/ns-online-help/section_159708826777.html
connection:
  ask:
    account:
      title: Account ID
      description: The first part of your NetSuite address.
      example: 1234567-sb1
      pattern: '[a-z0-9-]+'
    client: {title: Client ID, description: The client ID of the integration record.}
    certificate: {title: Certificate ID, description: The ID that OAuth 2.0 Client Credentials Setup shows.}
  credentials:
    key: {title: Private key, description: The certificate's private key in PEM format.}
  options:
    auth:
      type: oauth2.client_credentials
      as: private_key_jwt
      client: "{client}"
      key_id: "{certificate}"
      algorithm: PS256
      claims: {scope: rest_webservices}
    test: {method: POST, path: "/query/v1/suiteql?limit=1", headers: {Prefer: transient}, body: {q: SELECT id FROM customer}}
  environment:
    base_url: https://{account}.suitetalk.api.netsuite.com/services/rest
    token_url: https://{account}.suitetalk.api.netsuite.com/services/rest/auth/oauth2/v1/token
    credential: "{key}"
defaults:
  check_id: false
  filters: []
  by: cursor
  parameter: q
  parameter_after: id >
  next: items[-1].id
  more: hasMore
  total: false
  list:
    path: /query/v1/suiteql?limit=1000
    headers: {Prefer: transient}
  changes:
    headers: {Prefer: transient}
    body: {params: ["${$substring($fromMillis(since_ms - 86400000), 0, 10)}"]}
  find:
    headers: {Prefer: transient}
    body:
      params: '${$list($each(match, function($value) { $type($value) = "object" ? $string($value.id) : $string($value) }))}'
  delete: true
records:
  customers:
    title: Customers
    list:
      body:
        q: >-
          SELECT id, externalid, entityid, companyname, email, phone, isinactive,
          TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM customer WHERE id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, entityid, companyname, email, phone, isinactive,
          TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM customer WHERE lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    changed: lastModifiedDate
    find:
      fields: [externalId, entityId, companyName, email, phone]
      body:
        q: >-
          SELECT id, externalid, entityid, companyname, email, phone, isinactive,
          TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM customer WHERE ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "entityId": entityid, "companyName": companyname,
      "email": email, "phone": phone, "isInactive": isinactive = "T", "lastModifiedDate": changed})
    item: /record/v1/customer/${id}
    get: {query: {expandSubResources: "true"}}
    create: /record/v1/customer
    fields:
      id: {type: string, read_only: true}
      externalId: string
      entityId: string
      companyName: string
      email: string
      phone: string
      isInactive: boolean
      lastModifiedDate: {type: timestamptz, read_only: true}
  vendors:
    title: Vendors
    list:
      body:
        q: >-
          SELECT id, externalid, entityid, companyname, email, phone, isinactive,
          TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM vendor WHERE id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, entityid, companyname, email, phone, isinactive,
          TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM vendor WHERE lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    changed: lastModifiedDate
    find:
      fields: [externalId, entityId, companyName, email, phone]
      body:
        q: >-
          SELECT id, externalid, entityid, companyname, email, phone, isinactive,
          TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM vendor WHERE ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "entityId": entityid, "companyName": companyname,
      "email": email, "phone": phone, "isInactive": isinactive = "T", "lastModifiedDate": changed})
    item: /record/v1/vendor/${id}
    get: {query: {expandSubResources: "true"}}
    create: /record/v1/vendor
    fields:
      id: {type: string, read_only: true}
      externalId: string
      entityId: string
      companyName: string
      email: string
      phone: string
      isInactive: boolean
      lastModifiedDate: {type: timestamptz, read_only: true}
  inventory_items:
    title: Inventory items
    list:
      body:
        q: >-
          SELECT id, externalid, itemid, displayname, upccode, item.parent, isinactive,
          TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM item WHERE itemtype = 'InvtPart' AND id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, itemid, displayname, upccode, item.parent, isinactive,
          TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM item WHERE itemtype = 'InvtPart' AND lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    changed: lastModifiedDate
    find:
      fields: [externalId, itemId, upcCode]
      body:
        q: >-
          SELECT id, externalid, itemid, displayname, upccode, item.parent, isinactive,
          TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM item WHERE itemtype = 'InvtPart' AND ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "itemId": itemid, "displayName": displayname, "upcCode": upccode,
      "parent": parent ? {"id": parent}, "isInactive": isinactive = "T", "lastModifiedDate": changed})
    item: /record/v1/inventoryItem/${id}
    get: {query: {expandSubResources: "true"}}
    create: /record/v1/inventoryItem
    fields:
      id: {type: string, read_only: true}
      externalId: string
      itemId: {type: string, description: "The item's name or number, which is usually its SKU."}
      displayName: string
      upcCode: string
      parent.id: {type: string, description: The internal `id` of the item of which this one is a variation.}
      isInactive: boolean
      lastModifiedDate: {type: timestamptz, read_only: true}
  locations:
    title: Locations
    list:
      body:
        q: >-
          SELECT id, name, isinactive
          FROM location WHERE id > -999999 ORDER BY id
    changes: false
    find:
      fields: [name]
      body:
        q: >-
          SELECT id, name, isinactive
          FROM location WHERE ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "name": name, "isInactive": isinactive = "T"})
    item: /record/v1/location/${id}
    get: {query: {expandSubResources: "true"}}
    create: false
    update: false
    delete: false
    fields:
      id: {type: string, read_only: true}
      name: string
      isInactive: boolean
  stock_levels:
    title: Stock levels
    params:
      location: {description: The `id` of a record in `locations`.}
    list:
      body:
        q: >-
          SELECT a.item, i.itemid, a.quantityavailable, a.quantityonhand FROM aggregateitemlocation a
          JOIN item i ON i.id = a.item WHERE a.location = ? AND a.item > -999999 ORDER BY a.item
        params: ["${params.location}"]
    parameter_after: a.item >
    next: items[-1].item
    items: >-
      $list(items.{"id": item, "itemId": itemid,
      "quantityAvailable": $number($replace(quantityavailable ?? "0", /^(-?)\./, function($m) { $m.groups[0] & "0." })),
      "quantityOnHand": $number($replace(quantityonhand ?? "0", /^(-?)\./, function($m) { $m.groups[0] & "0." }))})
    get:
      path: /query/v1/suiteql
      headers: {Prefer: transient}
      body:
        q: >-
          SELECT a.item, i.itemid, a.quantityavailable, a.quantityonhand FROM aggregateitemlocation a
          JOIN item i ON i.id = a.item WHERE a.location = ? AND a.item = ?
        params: ["${params.location}", "${id}"]
      result: >-
        $exists(items) ? $list(items.{"id": item, "itemId": itemid,
        "quantityAvailable": $number($replace(quantityavailable ?? "0", /^(-?)\./, function($m) { $m.groups[0] & "0." })),
        "quantityOnHand": $number($replace(quantityonhand ?? "0", /^(-?)\./, function($m) { $m.groups[0] & "0." }))})
    changes: false
    find: false
    create: false
    update: false
    delete: false
    fields:
      id: {type: string, description: The item's internal ID.}
      itemId: string
      quantityAvailable: decimal
      quantityOnHand: decimal
  tax_codes:
    title: Tax codes
    list:
      body:
        q: >-
          SELECT id, name, description, isinactive
          FROM salestaxitem WHERE id > -999999 ORDER BY id
    changes: false
    find:
      fields: [name]
      body:
        q: >-
          SELECT id, name, description, isinactive
          FROM salestaxitem WHERE ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "name": name, "description": description, "isInactive": isinactive = "T"})
    item: /record/v1/salesTaxItem/${id}
    get: {query: {expandSubResources: "true"}}
    create: false
    update: false
    delete: false
    fields:
      id: {type: string, read_only: true}
      name: string
      description: string
      isInactive: boolean
  sales_orders:
    title: Sales orders
    list:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'SalesOrd' AND id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'SalesOrd' AND lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    changed: lastModifiedDate
    find:
      fields: [externalId, tranId, memo]
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'SalesOrd' AND ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "tranId": tranid, "tranDate": trandate, "memo": memo, "lastModifiedDate": changed,
      "entity": entity ? {"id": entity}, "status": statusname ? {"refName": $substringAfter(statusname, " : ")},
      "total": $exists(amount) ? $number($replace(amount, /^\./, "0."))})
    item: /record/v1/salesOrder/${id}
    get: {query: {expandSubResources: "true"}}
    create: /record/v1/salesOrder
    fields:
      id: {type: string, read_only: true}
      externalId: string
      tranId: string
      tranDate: date
      entity.id: {type: string, description: "The internal `id` of a record in `customers`, not its `entityId` or `externalId`."}
      memo: string
      status.refName: {type: string, read_only: true}
      total: {type: decimal, read_only: true, description: The amount in the transaction's currency.}
      lastModifiedDate: {type: timestamptz, read_only: true}
  item_fulfillments:
    title: Item fulfillments
    list:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'ItemShip' AND id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'ItemShip' AND lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    changed: lastModifiedDate
    find:
      fields: [externalId, tranId, memo]
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'ItemShip' AND ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "tranId": tranid, "tranDate": trandate, "memo": memo, "lastModifiedDate": changed,
      "entity": entity ? {"id": entity}, "status": statusname ? {"refName": $substringAfter(statusname, " : ")}})
    item: /record/v1/itemFulfillment/${id}
    get: {query: {expandSubResources: "true"}}
    create: false
    fields:
      id: {type: string, read_only: true}
      externalId: string
      tranId: string
      tranDate: date
      entity.id: {type: string, description: "The internal `id` of a record in `customers`, not its `entityId` or `externalId`."}
      memo: string
      status.refName: {type: string, read_only: true}
      lastModifiedDate: {type: timestamptz, read_only: true}
  invoices:
    title: Invoices
    list:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustInvc' AND id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustInvc' AND lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    changed: lastModifiedDate
    find:
      fields: [externalId, tranId, memo]
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustInvc' AND ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "tranId": tranid, "tranDate": trandate, "memo": memo, "lastModifiedDate": changed,
      "entity": entity ? {"id": entity}, "status": statusname ? {"refName": $substringAfter(statusname, " : ")},
      "total": $exists(amount) ? $number($replace(amount, /^\./, "0."))})
    item: /record/v1/invoice/${id}
    get: {query: {expandSubResources: "true"}}
    create: /record/v1/invoice
    fields:
      id: {type: string, read_only: true}
      externalId: string
      tranId: string
      tranDate: date
      entity.id: {type: string, description: "The internal `id` of a record in `customers`, not its `entityId` or `externalId`."}
      memo: string
      status.refName: {type: string, read_only: true}
      total: {type: decimal, read_only: true, description: The amount in the transaction's currency.}
      lastModifiedDate: {type: timestamptz, read_only: true}
  customer_payments:
    title: Customer payments
    list:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustPymt' AND id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustPymt' AND lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    changed: lastModifiedDate
    find:
      fields: [externalId, tranId, memo]
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustPymt' AND ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "tranId": tranid, "tranDate": trandate, "memo": memo, "lastModifiedDate": changed,
      "customer": entity ? {"id": entity}, "status": statusname ? {"refName": $substringAfter(statusname, " : ")},
      "total": $exists(amount) ? $number($replace(amount, /^\./, "0."))})
    item: /record/v1/customerPayment/${id}
    get: {query: {expandSubResources: "true"}}
    create: /record/v1/customerPayment
    fields:
      id: {type: string, read_only: true}
      externalId: string
      tranId: string
      tranDate: date
      customer.id: {type: string, description: "The internal `id` of a record in `customers`, not its `entityId` or `externalId`."}
      memo: string
      status.refName: {type: string, read_only: true}
      total: {type: decimal, read_only: true, description: The amount in the transaction's currency.}
      apply: {type: object, write_only: true, description: "The paid invoices, as `items` with `doc.id`, `apply: true` and `amount`."}
      lastModifiedDate: {type: timestamptz, read_only: true}
  customer_deposits:
    title: Customer deposits
    list:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustDep' AND id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustDep' AND lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    changed: lastModifiedDate
    find:
      fields: [externalId, tranId, memo]
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustDep' AND ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "tranId": tranid, "tranDate": trandate, "memo": memo, "lastModifiedDate": changed,
      "customer": entity ? {"id": entity}, "status": statusname ? {"refName": $substringAfter(statusname, " : ")},
      "total": $exists(amount) ? $number($replace(amount, /^\./, "0."))})
    item: /record/v1/customerDeposit/${id}
    get: {query: {expandSubResources: "true"}}
    create: /record/v1/customerDeposit
    fields:
      id: {type: string, read_only: true}
      externalId: string
      tranId: string
      tranDate: date
      customer.id: {type: string, description: "The internal `id` of a record in `customers`, not its `entityId` or `externalId`."}
      memo: string
      status.refName: {type: string, read_only: true}
      total: {type: decimal, read_only: true, description: The amount in the transaction's currency.}
      salesOrder: {type: object, create_only: true, description: "The order to whose invoices NetSuite applies the deposit, as `{id: ID}`."}
      lastModifiedDate: {type: timestamptz, read_only: true}
  credit_memos:
    title: Credit memos
    list:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustCred' AND id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustCred' AND lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    changed: lastModifiedDate
    find:
      fields: [externalId, tranId, memo]
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustCred' AND ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "tranId": tranid, "tranDate": trandate, "memo": memo, "lastModifiedDate": changed,
      "entity": entity ? {"id": entity}, "status": statusname ? {"refName": $substringAfter(statusname, " : ")},
      "total": $exists(amount) ? $number($replace(amount, /^\./, "0."))})
    item: /record/v1/creditMemo/${id}
    get: {query: {expandSubResources: "true"}}
    create: /record/v1/creditMemo
    fields:
      id: {type: string, read_only: true}
      externalId: string
      tranId: string
      tranDate: date
      entity.id: {type: string, description: "The internal `id` of a record in `customers`, not its `entityId` or `externalId`."}
      memo: string
      status.refName: {type: string, read_only: true}
      total: {type: decimal, read_only: true, description: The amount in the transaction's currency.}
      lastModifiedDate: {type: timestamptz, read_only: true}
  customer_refunds:
    title: Customer refunds
    list:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustRfnd' AND id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustRfnd' AND lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    changed: lastModifiedDate
    find:
      fields: [externalId, tranId, memo]
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'CustRfnd' AND ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "tranId": tranid, "tranDate": trandate, "memo": memo, "lastModifiedDate": changed,
      "customer": entity ? {"id": entity}, "status": statusname ? {"refName": $substringAfter(statusname, " : ")},
      "total": $exists(amount) ? $number($replace(amount, /^\./, "0."))})
    item: /record/v1/customerRefund/${id}
    get: {query: {expandSubResources: "true"}}
    create: /record/v1/customerRefund
    fields:
      id: {type: string, read_only: true}
      externalId: string
      tranId: string
      tranDate: date
      customer.id: {type: string, description: "The internal `id` of a record in `customers`, not its `entityId` or `externalId`."}
      memo: string
      status.refName: {type: string, read_only: true}
      total: {type: decimal, read_only: true, description: The amount in the transaction's currency.}
      deposit: {type: object, write_only: true, description: "The refunded deposits, in the same form as `apply`."}
      apply: {type: object, write_only: true, description: "The refunded credit memos, as `items` with `doc.id`, `apply: true` and `amount`."}
      lastModifiedDate: {type: timestamptz, read_only: true}
  purchase_orders:
    title: Purchase orders
    list:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'PurchOrd' AND id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'PurchOrd' AND lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    changed: lastModifiedDate
    find:
      fields: [externalId, tranId, memo]
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo, BUILTIN.DF(status) AS statusname,
          ABS(foreigntotal) AS amount, TO_CHAR(SYS_EXTRACT_UTC(lastmodifieddate), 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS changed
          FROM transaction WHERE type = 'PurchOrd' AND ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "tranId": tranid, "tranDate": trandate, "memo": memo, "lastModifiedDate": changed,
      "entity": entity ? {"id": entity}, "status": statusname ? {"refName": $substringAfter(statusname, " : ")},
      "total": $exists(amount) ? $number($replace(amount, /^\./, "0."))})
    item: /record/v1/purchaseOrder/${id}
    get: {query: {expandSubResources: "true"}}
    create: /record/v1/purchaseOrder
    fields:
      id: {type: string, read_only: true}
      externalId: string
      tranId: string
      tranDate: date
      entity.id: {type: string, description: "The internal `id` of a record in `vendors`, not its `entityId` or `externalId`."}
      memo: string
      status.refName: {type: string, read_only: true}
      total: {type: decimal, read_only: true, description: The amount in the transaction's currency.}
      lastModifiedDate: {type: timestamptz, read_only: true}
operations:
  query:
    summary: Output the rows of a SuiteQL query.
    effect: pure
    inputs:
      statement: {required: true, description: "A query with a unique `ORDER BY`, and a `?` for each value.", schema: {type: string}}
      values: {description: The value for each `?`., schema: {type: array}}
    binding:
      path: /query/v1/suiteql?limit=1000
      headers: {Prefer: transient}
      body: {q: "${statement}", params: "${values}"}
      by: next
      next: links[rel = "next"].href
      more: hasMore
      total: totalResults
      items: $list(items.$sift(function($value, $name) { $name != "links" }))
      columns_from: statement
      error_if: totalResults >= 100000
      error_reason: '"SuiteQL returns at most 100,000 rows; narrow the query"'
  upsert:
    summary: Create or update the record that has an external ID.
    effect: once
    inputs:
      record_type: {required: true, description: "The record's type, such as `customer`.", schema: {type: string}}
      external_id: {required: true, description: Your own key for the record., schema: {type: string}}
      values: {required: true, description: The fields to set., schema: {type: object}}
    binding: {method: PUT, path: "/record/v1/${record_type}/eid:${external_id}", body: "${values}"}
  replace_lines:
    summary: Replace all item lines of a transaction.
    effect: idempotent
    inputs:
      record_type: {required: true, description: "The record's type, such as `salesOrder`.", schema: {type: string}}
      record_id: {required: true, description: The transaction's internal ID., schema: {type: string}}
      lines: {required: true, description: "The new lines, each with `item.id`, `quantity` and `rate`.", schema: {type: array}}
    binding: {method: PATCH, path: "/record/v1/${record_type}/${record_id}?replace=item", body: {item: {items: "${lines}"}}}
  fulfill_order:
    summary: Create an item fulfillment from a sales order.
    effect: once
    inputs:
      record_id: {required: true, description: Internal ID of the sales order., schema: {type: string}}
      values: {description: "Fields of the fulfillment. To ship a part, list the lines in `item.items`, each with `orderLine` and `quantity`, or `itemReceive: false`.", schema: {type: object, default: {}}}
    binding: {method: POST, path: "/record/v1/salesOrder/${record_id}/!transform/itemFulfillment", body: "${values}"}
  invoice_order:
    summary: Create an invoice from a sales order.
    effect: once
    inputs:
      record_id: {required: true, description: Internal ID of the sales order., schema: {type: string}}
      values: {description: "Fields of the invoice.", schema: {type: object, default: {}}}
    binding: {method: POST, path: "/record/v1/salesOrder/${record_id}/!transform/invoice", body: "${values}"}
  credit_invoice:
    summary: Create a credit memo from an invoice.
    effect: once
    inputs:
      record_id: {required: true, description: Internal ID of the invoice., schema: {type: string}}
      values: {description: "Fields of the credit memo.", schema: {type: object, default: {}}}
    binding: {method: POST, path: "/record/v1/invoice/${record_id}/!transform/creditMemo", body: "${values}"}
