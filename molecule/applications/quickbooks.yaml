protocol: http
title: QuickBooks Online
application:
  summary: Customers, vendors, items, invoices, bills and payments of a QuickBooks Online company.
  search_terms: [accounting, bookkeeping, intuit, qbo, invoices]
  maturity: mock
  setup:
    - In Intuit's developer portal, create an app with the accounting scope and the redirect address that **Connect** shows.
    - Copy the app's client ID and client secret, and the ID of the company, which Intuit also calls the realm ID.
    - Store the secret, and choose **Connect** to grant access to that company.
  notes:
    - QuickBooks allows 500 requests a minute for each company, and 10 a second for each app.
    - An update changes only the fields that you send. QuickBooks refuses it if the record has changed since its `SyncToken` was read.
    - A create without a response is in doubt, because the profile's sources do not say how long QuickBooks remembers a `requestid`. Use a `find` step in `verify`.
    - A search takes a record's name or number, such as `DisplayName` or `DocNumber`. A sync that matches by another field reads the whole list instead.
    - "To retire a customer, a vendor or an item, update it with `Active: false`. Lists include inactive records."
    - QuickBooks appends ` (deleted)` to the name of an inactive record, and refuses to change its other fields. Reads and searches use the name without that suffix, and a reactivation restores it. Only third-party clients confirm this behavior.
    - Bills and payments can be created, read and deleted, but not updated. Payments have no `find` step.
    - A webhook event names the changed records without their values. Read them with a `get` step.
    - Lists are sorted by creation time, because Intuit has announced that `Id` is no longer sortable. Intuit states no order for records that were created in the same second. If their order changes between two pages, one record comes twice in place of another, and the list fails. If it fails again, lower `MAXRESULTS` under `overrides`.
  sources:
    sign-in, records, updates, paging and escaping: https://github.com/intuit/QuickBooks-V3-PHP-SDK
    test call: https://github.com/intuit/oauth-jsclient
    query syntax: https://developer.intuit.com/app/developer/qbo/docs/learn/explore-the-quickbooks-online-api/data-queries
    errors in a 200: https://developer.intuit.com/app/developer/qbo/docs/develop/troubleshooting/error-codes
    missing and changed records: https://developer.intuit.com/docs/00_quickbooks_online/2_build/20_explore_the_quickbooks_online_api/handling_common_errors
    rate limits: https://developer.intuit.com/app/developer/qbo/docs/learn/limits-and-throttles
    webhooks: https://github.com/IntuitDeveloper/SampleApp-Webhooks-Java
    sortable fields, and filters of transactions: https://github.com/intuit/QuickBooks-V3-Java-SDK/tree/79b5a3c125b2c1c4828f89142039789b61b47ea4/ipp-v3-java-data/src/main/xsd
    filters of customers, vendors and items: https://github.com/intuit/quickbooks-online-mcp-server/tree/1be15184b6cd0b7bee237488a4561a537c424510/src/tools
    no sorting by ID (a third party's copy of Intuit's announcement): https://github.com/sahat/hackathon-starter/issues/1510
    references: https://github.com/intuit/quickbooks-online-mcp-server/blob/02458e2f3718d54751b5d340db91b99ede29eafe/src/handlers/create-quickbooks-invoice.handler.ts
connection:
  ask:
    client: {title: Client ID, description: The client ID of your app in Intuit's developer portal.}
    company: {title: Company ID, description: The company's ID without spaces., example: "9130350000000000", pattern: '\d+'}
    host:
      title: Server
      description: For a sandbox company, use sandbox-quickbooks.api.intuit.com.
      default: quickbooks.api.intuit.com
      pattern: '(sandbox-)?quickbooks\.api\.intuit\.com'
  credentials:
    secret: {title: Client secret, description: The client secret of the app.}
    refresh: {title: Refresh token, description: The button Connect stores it.}
  options:
    auth: {type: oauth2.refresh_token, client: "{client}", scope: com.intuit.quickbooks.accounting, pkce: false}
    headers: {Accept: application/json}
    query: {minorversion: "75"}
    test: {path: "/companyinfo/{company}", error_if: $exists(Fault)}
  rate: {limit: 8, per: 1s}
  concurrency: 10
  environment:
    base_url: https://{host}/v3/company/{company}
    token_url: https://oauth.platform.intuit.com/oauth2/v1/tokens/bearer
    authorization_url: https://appcenter.intuit.com/connect/oauth2
    credential: "{secret}"
    refresh_token: "{refresh}"
defaults:
  check_id: false
  filters: []
  id: Id
  version: SyncToken
  changed: MetaData.LastUpdatedTime
  by: offset
  parameter: query
  parameter_after: STARTPOSITION
  first: 1
  total: false
  fail_on_repeats: true
  error_if: $exists(Fault)
  error_reason: $join(Fault.Error.(Detail ?? Message), "; ")
  list: {path: /query}
  get: {missing_if: "body.Fault.Error[0].code = '610'"}
  update:
    method: POST
    body: '${$merge([values, {"Id": $string(id), "SyncToken": $string(version), "sparse": true}])}'
    stale_if: body.Fault.Error[0].code = '5010'
  delete:
    method: POST
    body: {Id: "${$string(id)}", SyncToken: "${$string(version)}"}
    stale_if: body.Fault.Error[0].code = '5010'
records:
  customers:
    title: Customers
    list:
      query: {query: "SELECT * FROM Customer WHERE Active IN (true, false) ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000"}
    changes:
      query:
        query: >-
          SELECT * FROM Customer WHERE Active IN (true, false) AND MetaData.LastUpdatedTime >= '${since}'
          ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000
    find:
      fields: [DisplayName, CompanyName, GivenName, FamilyName]
      query:
        query: >-
          SELECT * FROM Customer WHERE Active IN (true, false) AND ${$join($each(match, function($value, $name) {(
          $text := $replace($replace($string($value), "\\", "\\\\"), "'", "\\'");
          $name = "DisplayName" ? $name & " IN ('" & $text & "', '" & $text & " (deleted)')" : $name & " = '" & $text & "'") }), " AND ")}
          ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000
    items: '$list(QueryResponse.Customer.$merge([$, Active = false ? {"DisplayName": $replace(DisplayName, / \(deleted\)$/, "")}]))'
    locked_by: {Active: false}
    get: {result: 'Customer.$merge([$, Active = false ? {"DisplayName": $replace(DisplayName, / \(deleted\)$/, "")}])'}
    item: /customer/${id}
    wrap: Customer
    create: {path: /customer, body: "${values}"}
    update:
      path: /customer
      body: >-
        ${$merge([record.Active = false and values.Active = true ? {"DisplayName": record.DisplayName} : {}, values,
        {"Id": $string(id), "SyncToken": $string(version), "sparse": true}])}
      result: 'Customer.$merge([$, Active = false ? {"DisplayName": $replace(DisplayName, / \(deleted\)$/, "")}])'
    delete: false
    fields:
      Id: {type: string, read_only: true}
      SyncToken: {type: string, read_only: true}
      DisplayName: string
      CompanyName: string
      GivenName: string
      FamilyName: string
      PrimaryEmailAddr.Address: string
      PrimaryPhone.FreeFormNumber: string
      BillAddr: object
      Active: boolean
      Balance: decimal
      ShipAddr: object
      Notes: string
      MetaData.LastUpdatedTime: {type: timestamptz, read_only: true}
  vendors:
    title: Vendors
    list:
      query: {query: "SELECT * FROM Vendor WHERE Active IN (true, false) ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000"}
    changes:
      query:
        query: >-
          SELECT * FROM Vendor WHERE Active IN (true, false) AND MetaData.LastUpdatedTime >= '${since}'
          ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000
    find:
      fields: [DisplayName, CompanyName, GivenName, FamilyName]
      query:
        query: >-
          SELECT * FROM Vendor WHERE Active IN (true, false) AND ${$join($each(match, function($value, $name) {(
          $text := $replace($replace($string($value), "\\", "\\\\"), "'", "\\'");
          $name = "DisplayName" ? $name & " IN ('" & $text & "', '" & $text & " (deleted)')" : $name & " = '" & $text & "'") }), " AND ")}
          ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000
    items: '$list(QueryResponse.Vendor.$merge([$, Active = false ? {"DisplayName": $replace(DisplayName, / \(deleted\)$/, "")}]))'
    locked_by: {Active: false}
    get: {result: 'Vendor.$merge([$, Active = false ? {"DisplayName": $replace(DisplayName, / \(deleted\)$/, "")}])'}
    item: /vendor/${id}
    wrap: Vendor
    create: {path: /vendor, body: "${values}"}
    update:
      path: /vendor
      body: >-
        ${$merge([record.Active = false and values.Active = true ? {"DisplayName": record.DisplayName} : {}, values,
        {"Id": $string(id), "SyncToken": $string(version), "sparse": true}])}
      result: 'Vendor.$merge([$, Active = false ? {"DisplayName": $replace(DisplayName, / \(deleted\)$/, "")}])'
    delete: false
    fields:
      Id: {type: string, read_only: true}
      SyncToken: {type: string, read_only: true}
      DisplayName: string
      CompanyName: string
      GivenName: string
      FamilyName: string
      PrimaryEmailAddr.Address: string
      PrimaryPhone.FreeFormNumber: string
      BillAddr: object
      Active: boolean
      Balance: decimal
      AcctNum: string
      MetaData.LastUpdatedTime: {type: timestamptz, read_only: true}
  items:
    title: Items
    list:
      query: {query: "SELECT * FROM Item WHERE Active IN (true, false) ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000"}
    changes:
      query:
        query: >-
          SELECT * FROM Item WHERE Active IN (true, false) AND MetaData.LastUpdatedTime >= '${since}'
          ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000
    find:
      fields: [Name]
      query:
        query: >-
          SELECT * FROM Item WHERE Active IN (true, false) AND ${$join($each(match, function($value, $name) {(
          $text := $replace($replace($string($value), "\\", "\\\\"), "'", "\\'");
          $name = "Name" ? $name & " IN ('" & $text & "', '" & $text & " (deleted)')" : $name & " = '" & $text & "'") }), " AND ")}
          ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000
    items: '$list(QueryResponse.Item.$merge([$, Active = false ? {"Name": $replace(Name, / \(deleted\)$/, "")}]))'
    locked_by: {Active: false}
    get: {result: 'Item.$merge([$, Active = false ? {"Name": $replace(Name, / \(deleted\)$/, "")}])'}
    item: /item/${id}
    wrap: Item
    create: {path: /item, body: "${values}"}
    update:
      path: /item
      body: >-
        ${$merge([record.Active = false and values.Active = true ? {"Name": record.Name} : {}, values,
        {"Id": $string(id), "SyncToken": $string(version), "sparse": true}])}
      result: 'Item.$merge([$, Active = false ? {"Name": $replace(Name, / \(deleted\)$/, "")}])'
    delete: false
    fields:
      Id: {type: string, read_only: true}
      SyncToken: {type: string, read_only: true}
      Name: string
      Sku: string
      Description: string
      Type: string
      UnitPrice: decimal
      PurchaseCost: decimal
      QtyOnHand: decimal
      IncomeAccountRef: {type: object, description: "An object whose `value` is an account's `Id`, not its number."}
      Active: boolean
      MetaData.LastUpdatedTime: {type: timestamptz, read_only: true}
  invoices:
    title: Invoices
    list:
      query: {query: "SELECT * FROM Invoice ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000"}
    changes:
      query:
        query: >-
          SELECT * FROM Invoice WHERE MetaData.LastUpdatedTime >= '${since}'
          ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000
    find:
      fields: [DocNumber]
      query:
        query: >-
          SELECT * FROM Invoice WHERE ${$join($each(match, function($value, $name) {
          $name & " = '" & $replace($replace($string($value), "\\", "\\\\"), "'", "\\'") & "'" }), " AND ")}
          ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000
    items: $list(QueryResponse.Invoice)
    item: /invoice/${id}
    wrap: Invoice
    create: {path: /invoice, body: "${values}"}
    update: {path: /invoice}
    delete: {path: "/invoice?operation=delete"}
    fields:
      Id: {type: string, read_only: true}
      SyncToken: {type: string, read_only: true}
      DocNumber: string
      CustomerRef: {type: object, description: An object whose `value` is an `Id` from `customers`.}
      TxnDate: date
      DueDate: date
      Line: {type: array, decimal_members: [Amount, SalesItemLineDetail.Qty, SalesItemLineDetail.UnitPrice], description: "A line's `SalesItemLineDetail.ItemRef.value` is an `Id` from `items`, not the item's `Sku`."}
      PrivateNote: string
      CurrencyRef: object
      TotalAmt: decimal
      Balance: decimal
      MetaData.LastUpdatedTime: {type: timestamptz, read_only: true}
  bills:
    title: Bills
    list:
      query: {query: "SELECT * FROM Bill ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000"}
    changes:
      query:
        query: >-
          SELECT * FROM Bill WHERE MetaData.LastUpdatedTime >= '${since}'
          ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000
    find:
      fields: [DocNumber]
      query:
        query: >-
          SELECT * FROM Bill WHERE ${$join($each(match, function($value, $name) {
          $name & " = '" & $replace($replace($string($value), "\\", "\\\\"), "'", "\\'") & "'" }), " AND ")}
          ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000
    items: $list(QueryResponse.Bill)
    item: /bill/${id}
    wrap: Bill
    create: {path: /bill, body: "${values}"}
    update: false
    delete: {path: "/bill?operation=delete"}
    fields:
      Id: {type: string, read_only: true}
      SyncToken: {type: string, read_only: true}
      DocNumber: string
      VendorRef: {type: object, description: "An object whose `value` is an `Id` from `vendors`, not the vendor's `AcctNum`."}
      TxnDate: date
      DueDate: date
      Line: {type: array, decimal_members: [Amount, ItemBasedExpenseLineDetail.Qty, ItemBasedExpenseLineDetail.UnitPrice], description: "A line's `ItemBasedExpenseLineDetail.ItemRef.value` is an `Id` from `items`, not the item's `Sku`."}
      PrivateNote: string
      CurrencyRef: object
      TotalAmt: decimal
      Balance: decimal
      MetaData.LastUpdatedTime: {type: timestamptz, read_only: true}
  payments:
    title: Payments
    list:
      query: {query: "SELECT * FROM Payment ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000"}
    changes:
      query:
        query: >-
          SELECT * FROM Payment WHERE MetaData.LastUpdatedTime >= '${since}'
          ORDERBY MetaData.CreateTime STARTPOSITION 1 MAXRESULTS 1000
    items: $list(QueryResponse.Payment)
    item: /payment/${id}
    wrap: Payment
    create: {path: /payment, body: "${values}"}
    update: false
    delete: {path: "/payment?operation=delete"}
    fields:
      Id: {type: string, read_only: true}
      SyncToken: {type: string, read_only: true}
      PaymentRefNum: string
      CustomerRef: {type: object, description: An object whose `value` is an `Id` from `customers`.}
      TxnDate: date
      TotalAmt: decimal
      UnappliedAmt: decimal
      Line: {type: array, decimal_members: [Amount]}
      PrivateNote: string
      MetaData.LastUpdatedTime: {type: timestamptz, read_only: true}
operations:
  query:
    summary: Output every record that a query selects.
    effect: pure
    inputs:
      statement:
        required: true
        description: A query without STARTPOSITION and MAXRESULTS, such as `SELECT * FROM Account ORDERBY MetaData.CreateTime`. Its text is sent unchanged.
        schema: {type: string}
    binding:
      path: /query
      query: {query: "${statement} STARTPOSITION 1 MAXRESULTS 1000"}
      by: offset
      items: $list(QueryResponse.*[$type($) = "object"])
      total: false
      id: Id
      fail_on_repeats: true
webhooks:
  events:
    summary: Records have changed. The key is the app's verifier token.
    auth: hmac
    signature: intuit-signature
    encoding: base64
    reply: empty
