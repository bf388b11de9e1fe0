protocol: http
title: NetSuite
application:
  summary: Customers, vendors, sales orders, invoices and purchase orders of a NetSuite account, and SuiteQL queries.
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
    - NetSuite limits the concurrent requests of a whole account. Set the connection's `concurrency` to Molecule's share.
    - The SuiteQL columns `externalid`, `lastmodifieddate` and `phone`, and the columns of `vendor`, are unconfirmed. Oracle lists these names as fields of the records, but the profile's sources do not show them in a query. If a column does not exist, the list fails with `Unknown identifier` instead of reading null.
  sources:
    sign-in: https://docs.oracle.com/en/cloud/saas/netsuite/ns-online-help/section_162790605110.html
    queries (a third party's copy of Oracle's page): https://github.com/nicb-houseblendio/netsuite-docs/blob/aee00670600552f69163d29a97984fe1feb93df4/corpus/suitetalk-web-services/section_157909186990.md
    paging (a third party's copy of Oracle's page): https://github.com/nicb-houseblendio/netsuite-docs/blob/aee00670600552f69163d29a97984fe1feb93df4/corpus/suitetalk-web-services/section_156414087576.md
    get (a third party's copy of Oracle's page): https://github.com/nicb-houseblendio/netsuite-docs/blob/aee00670600552f69163d29a97984fe1feb93df4/corpus/suitetalk-web-services/section_1545141500.md
    create (a third party's copy of Oracle's page): https://github.com/nicb-houseblendio/netsuite-docs/blob/aee00670600552f69163d29a97984fe1feb93df4/corpus/suitetalk-web-services/section_1545141395.md
    update (a third party's copy of Oracle's page): https://github.com/nicb-houseblendio/netsuite-docs/blob/aee00670600552f69163d29a97984fe1feb93df4/corpus/suitetalk-web-services/section_1545142173.md
    upsert (a third party's copy of Oracle's page): https://github.com/nicb-houseblendio/netsuite-docs/blob/aee00670600552f69163d29a97984fe1feb93df4/corpus/suitetalk-web-services/section_156335203191.md
    columns and transaction types: https://github.com/oracle/netsuite-suitecloud-sdk/tree/master/packages/agent-skills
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
  get: {query: {expandSubResources: "true"}}
  delete: true
records:
  customers:
    title: Customers
    list:
      body:
        q: >-
          SELECT id, externalid, entityid, companyname, email, phone, isinactive FROM customer
          WHERE id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, entityid, companyname, email, phone, isinactive FROM customer
          WHERE lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    find:
      fields: [externalId, entityId, companyName, email, phone]
      body:
        q: >-
          SELECT id, externalid, entityid, companyname, email, phone, isinactive FROM customer
          WHERE ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "entityId": entityid, "companyName": companyname,
      "email": email, "phone": phone, "isInactive": isinactive = "T"})
    item: /record/v1/customer/${id}
    create: /record/v1/customer
    fields:
      id: {type: string, read_only: true}
      externalId: string
      entityId: string
      companyName: string
      email: string
      phone: string
      isInactive: boolean
  vendors:
    title: Vendors
    list:
      body:
        q: >-
          SELECT id, externalid, entityid, companyname, email, phone, isinactive FROM vendor
          WHERE id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, entityid, companyname, email, phone, isinactive FROM vendor
          WHERE lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    find:
      fields: [externalId, entityId, companyName, email, phone]
      body:
        q: >-
          SELECT id, externalid, entityid, companyname, email, phone, isinactive FROM vendor
          WHERE ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "entityId": entityid, "companyName": companyname,
      "email": email, "phone": phone, "isInactive": isinactive = "T"})
    item: /record/v1/vendor/${id}
    create: /record/v1/vendor
    fields:
      id: {type: string, read_only: true}
      externalId: string
      entityId: string
      companyName: string
      email: string
      phone: string
      isInactive: boolean
  sales_orders:
    title: Sales orders
    list:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo FROM transaction
          WHERE type = 'SalesOrd' AND id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo FROM transaction
          WHERE type = 'SalesOrd' AND lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    find:
      fields: [externalId, tranId, memo]
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo FROM transaction
          WHERE type = 'SalesOrd' AND ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "tranId": tranid, "tranDate": trandate, "memo": memo,
      "entity": entity ? {"id": entity}})
    item: /record/v1/salesOrder/${id}
    create: /record/v1/salesOrder
    fields:
      id: {type: string, read_only: true}
      externalId: string
      tranId: string
      tranDate: date
      entity.id: {type: string, description: "The internal `id` of a record in `customers`, not its `entityId` or `externalId`."}
      memo: string
  invoices:
    title: Invoices
    list:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo FROM transaction
          WHERE type = 'CustInvc' AND id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo FROM transaction
          WHERE type = 'CustInvc' AND lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    find:
      fields: [externalId, tranId, memo]
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo FROM transaction
          WHERE type = 'CustInvc' AND ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "tranId": tranid, "tranDate": trandate, "memo": memo,
      "entity": entity ? {"id": entity}})
    item: /record/v1/invoice/${id}
    create: /record/v1/invoice
    fields:
      id: {type: string, read_only: true}
      externalId: string
      tranId: string
      tranDate: date
      entity.id: {type: string, description: "The internal `id` of a record in `customers`, not its `entityId` or `externalId`."}
      memo: string
  purchase_orders:
    title: Purchase orders
    list:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo FROM transaction
          WHERE type = 'PurchOrd' AND id > -999999 ORDER BY id
    changes:
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo FROM transaction
          WHERE type = 'PurchOrd' AND lastmodifieddate >= TO_DATE(?, 'YYYY-MM-DD') AND id > -999999 ORDER BY id
    find:
      fields: [externalId, tranId, memo]
      body:
        q: >-
          SELECT id, externalid, tranid, TO_CHAR(trandate, 'YYYY-MM-DD') AS trandate, entity, memo FROM transaction
          WHERE type = 'PurchOrd' AND ${$join($each(match, function($value, $name) { $name & " = ?" }), " AND ")} AND id > -999999 ORDER BY id
    items: >-
      $list(items.{"id": id, "externalId": externalid, "tranId": tranid, "tranDate": trandate, "memo": memo,
      "entity": entity ? {"id": entity}})
    item: /record/v1/purchaseOrder/${id}
    create: /record/v1/purchaseOrder
    fields:
      id: {type: string, read_only: true}
      externalId: string
      tranId: string
      tranDate: date
      entity.id: {type: string, description: "The internal `id` of a record in `vendors`, not its `entityId` or `externalId`."}
      memo: string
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
