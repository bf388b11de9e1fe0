protocol: http
title: Xero
application:
  summary: Contacts, invoices, bills, credit notes, payments, items and accounts of a Xero organisation.
  search_terms: [accounting, bookkeeping, invoices, bills, ledger]
  maturity: mock
  setup:
    - In Xero's developer portal, create a web app with the redirect address that **Connect** shows, and generate a client secret.
    - Store the secret, and choose **Connect** to grant access to your organisation.
    - If you do not know the tenant ID, run the step `xero.organisations` once, and put the `tenantId` into the connection's `xero-tenant-id` header.
  notes:
    - Xero allows 60 requests a minute for each organisation, and 1,000 a day on the Starter tier or else 5,000. A poll costs at least one request for each record type, so on the Starter tier poll one type at most every five minutes.
    - Xero remembers an idempotency key for about six minutes. A create without a response is repeated for five minutes, and is in doubt afterwards.
    - "`invoices` holds sales invoices, whose `Type` is `ACCREC`, and bills, whose `Type` is `ACCPAY`."
    - An update with `LineItems` replaces all lines, so send those that should stay too.
    - Xero spells a date as `/Date(1772323200000+0000)/`. The profile converts a record's `Date`, `DueDate`, `FullyPaidOnDate` and `UpdatedDateUTC` to ISO 8601, but no other date.
    - A payment cannot be changed. To retire a contact or an invoice, update its `ContactStatus` or `Status`.
    - A search takes the record's name, number, code, reference or mail address. For a value with `"` or `\`, it reads the whole list.
    - A webhook event names the changed records in `events`, without their values. Read them with a `get` step.
  sources:
    records, paging and errors: https://github.com/XeroAPI/Xero-OpenAPI/blob/master/xero_accounting.yaml
    scopes and idempotency keys: https://github.com/XeroAPI/xero-prompt-library/blob/main/python/SKILL.md
    filters and lines: https://github.com/XeroAPI/xero-mcp-server
    the limit of the Starter tier, and the page size (a third party): https://www.maesn.com/blog/how-to-integrate-with-xero-api
    rate limits: https://developer.xero.com/faq/limits
    webhooks: https://github.com/XeroAPI/Xero-OpenAPI/blob/master/xero-webhooks.yaml
    webhook handshake: https://developer.xero.com/documentation/webhooks/configuring-your-server
connection:
  ask:
    client: {title: Client ID, description: The client ID of your app in Xero's developer portal.}
    tenant:
      title: Tenant ID
      description: The ID of the organisation. If you do not know it yet, the step `xero.organisations` lists it after you connect.
      default: unknown
  credentials:
    secret: {title: Client secret, description: The client secret of the app.}
    refresh: {title: Refresh token, description: The button Connect stores it.}
  options:
    auth:
      type: oauth2.refresh_token
      client: "{client}"
      scope: offline_access accounting.contacts accounting.invoices accounting.payments accounting.settings
    headers: {Accept: application/json, xero-tenant-id: "{tenant}"}
    test: /api.xro/2.0/Organisation
    idempotency_key_lifetime: 5m
  rate: {limit: 60, per: 1m}
  concurrency: 5
  environment:
    base_url: https://api.xero.com
    token_url: https://identity.xero.com/connect/token
    authorization_url: https://login.xero.com/identity/connect/authorize
    credential: "{secret}"
    refresh_token: "{refresh}"
defaults:
  check_id: false
  filters: []
  by: page
  changed: UpdatedDateUTC
  idempotency_key: {header: Idempotency-Key}
  error_if: $not($exists(Contacts ?? Invoices ?? CreditNotes ?? Payments ?? Items ?? Accounts))
  # `items` and each `result` take the records from their envelope, and convert their dates.
  items: |-
    (
      $time := function($text) { $text ? $fromMillis($match($text, /-?\d+/)[0].match) };
      $day := function($text) { $substring($time($text), 0, 10) };
      $list([Contacts, Invoices, CreditNotes, Payments, Items, Accounts].$merge([$, {
        "Date": $day(Date), "DueDate": $day(DueDate), "FullyPaidOnDate": $day(FullyPaidOnDate), "UpdatedDateUTC": $time(UpdatedDateUTC)}]))
    )
  changes:
    headers: {If-Modified-Since: "${since}"}
  find:
    query:
      where: |-
        ${(
          $terms := $each(match, function($value, $name) {
            $name in ["Name", "EmailAddress", "ContactNumber", "AccountNumber", "InvoiceNumber", "CreditNoteNumber", "Reference", "Code"]
              and $not($contains($string($value), '"') or $contains($string($value), "\\")) ? $name & '=="' & $value & '"'
          });
          $terms ? $join($terms, " AND ") : null
        )}
  get:
    missing_if: status = 404
    result: |-
      (
        $time := function($text) { $text ? $fromMillis($match($text, /-?\d+/)[0].match) };
        $day := function($text) { $substring($time($text), 0, 10) };
        $list([Contacts, Invoices, CreditNotes, Payments, Items, Accounts].$merge([$, {
          "Date": $day(Date), "DueDate": $day(DueDate), "FullyPaidOnDate": $day(FullyPaidOnDate), "UpdatedDateUTC": $time(UpdatedDateUTC)}]))
      )
  # A POST to a list would overwrite a record that Xero considers the same.
  create:
    method: PUT
    error_if: $exists(*.ValidationErrors.Message)
    error_reason: $join(*.ValidationErrors.Message, "; ")
    result: |-
      (
        $time := function($text) { $text ? $fromMillis($match($text, /-?\d+/)[0].match) };
        $day := function($text) { $substring($time($text), 0, 10) };
        $list([Contacts, Invoices, CreditNotes, Payments, Items, Accounts].$merge([$, {
          "Date": $day(Date), "DueDate": $day(DueDate), "FullyPaidOnDate": $day(FullyPaidOnDate), "UpdatedDateUTC": $time(UpdatedDateUTC)}]))
      )
  update:
    method: POST
    error_if: $exists(*.ValidationErrors.Message)
    error_reason: $join(*.ValidationErrors.Message, "; ")
    result: |-
      (
        $time := function($text) { $text ? $fromMillis($match($text, /-?\d+/)[0].match) };
        $day := function($text) { $substring($time($text), 0, 10) };
        $list([Contacts, Invoices, CreditNotes, Payments, Items, Accounts].$merge([$, {
          "Date": $day(Date), "DueDate": $day(DueDate), "FullyPaidOnDate": $day(FullyPaidOnDate), "UpdatedDateUTC": $time(UpdatedDateUTC)}]))
      )
records:
  contacts:
    title: Contacts
    id: ContactID
    list: /api.xro/2.0/Contacts?pageSize=1000&order=ContactID&includeArchived=true
    item: /api.xro/2.0/Contacts/${id}
    total: pagination.itemCount
    find: {fields: [Name, EmailAddress, ContactNumber, AccountNumber]}
    create: {path: "/api.xro/2.0/Contacts?summarizeErrors=true", body: {Contacts: ["${values}"]}}
    update: {body: {Contacts: ["${values}"]}}
    delete: false
    fields:
      ContactID: {type: uuid, read_only: true}
      Name: {type: string, required: true}
      ContactNumber: string
      AccountNumber: string
      ContactStatus: string
      FirstName: string
      LastName: string
      EmailAddress: string
      TaxNumber: string
      DefaultCurrency: string
      Addresses: array
      Phones: array
      IsCustomer: {type: boolean, read_only: true}
      IsSupplier: {type: boolean, read_only: true}
      UpdatedDateUTC: {type: timestamptz, read_only: true}
  invoices:
    title: Invoices and bills
    id: InvoiceID
    list: /api.xro/2.0/Invoices?pageSize=1000&order=InvoiceID&includeArchived=true&unitdp=4
    item: /api.xro/2.0/Invoices/${id}?unitdp=4
    total: pagination.itemCount
    find: {fields: [InvoiceNumber, Reference]}
    create: {path: "/api.xro/2.0/Invoices?summarizeErrors=true&unitdp=4", body: {Invoices: ["${values}"]}}
    update: {body: {Invoices: ["${values}"]}}
    delete: false
    fields:
      InvoiceID: {type: uuid, read_only: true}
      Type: {type: string, required: true}
      InvoiceNumber: string
      Reference: string
      Status: string
      Contact: {type: object, description: An object with a `ContactID` from `contacts`.}
      Date: date
      DueDate: date
      CurrencyCode: string
      LineAmountTypes: string
      LineItems: {type: array, decimal_members: [Quantity, UnitAmount, LineAmount, TaxAmount, DiscountRate, DiscountAmount], description: "A line's `ItemCode` is a `Code` from `items`, and its `AccountCode` is a `Code` from `accounts`. Neither takes an ID."}
      SubTotal: {type: decimal, read_only: true}
      TotalTax: {type: decimal, read_only: true}
      Total: {type: decimal, read_only: true}
      AmountDue: {type: decimal, read_only: true}
      AmountPaid: {type: decimal, read_only: true}
      UpdatedDateUTC: {type: timestamptz, read_only: true}
  credit_notes:
    title: Credit notes
    id: CreditNoteID
    list: /api.xro/2.0/CreditNotes?pageSize=1000&order=CreditNoteID&unitdp=4
    item: /api.xro/2.0/CreditNotes/${id}?unitdp=4
    total: pagination.itemCount
    find: {fields: [CreditNoteNumber, Reference]}
    create: {path: "/api.xro/2.0/CreditNotes?summarizeErrors=true&unitdp=4", body: {CreditNotes: ["${values}"]}}
    update: {body: {CreditNotes: ["${values}"]}}
    delete: false
    fields:
      CreditNoteID: {type: uuid, read_only: true}
      Type: {type: string, required: true}
      CreditNoteNumber: string
      Reference: string
      Status: string
      Contact: {type: object, description: An object with a `ContactID` from `contacts`.}
      Date: date
      CurrencyCode: string
      LineItems: {type: array, decimal_members: [Quantity, UnitAmount, LineAmount, TaxAmount, DiscountRate, DiscountAmount], description: "A line's `ItemCode` is a `Code` from `items`, and its `AccountCode` is a `Code` from `accounts`. Neither takes an ID."}
      Total: decimal
      RemainingCredit: decimal
      UpdatedDateUTC: {type: timestamptz, read_only: true}
  payments:
    title: Payments
    id: PaymentID
    list: /api.xro/2.0/Payments?pageSize=1000&order=PaymentID
    item: /api.xro/2.0/Payments/${id}
    total: pagination.itemCount
    find: {fields: [Reference]}
    create: {path: "/api.xro/2.0/Payments?summarizeErrors=true", body: {Payments: ["${values}"]}}
    update: false
    delete: false
    fields:
      PaymentID: {type: uuid, read_only: true}
      Amount: decimal
      Date: date
      Reference: string
      Status: string
      Invoice: {type: object, description: An object with an `InvoiceID` from `invoices`.}
      Account: {type: object, description: An object with an `AccountID` from `accounts`.}
      PaymentType: {type: string, read_only: true}
      UpdatedDateUTC: {type: timestamptz, read_only: true}
  items:
    title: Items
    id: ItemID
    list: /api.xro/2.0/Items?unitdp=4
    item: /api.xro/2.0/Items/${id}?unitdp=4
    by: none
    total: $count(Items)
    find: {fields: [Code, Name]}
    create: {path: "/api.xro/2.0/Items?summarizeErrors=true&unitdp=4", body: {Items: ["${values}"]}}
    # Xero requires the code in every write.
    update: {body: {Items: ["${$merge([{'Code': record.Code}, values])}"]}}
    delete: {error_if: $exists(*.ValidationErrors.Message)}
    fields:
      ItemID: {type: uuid, read_only: true}
      Code: {type: string, required: true}
      Name: string
      Description: string
      IsSold: boolean
      IsPurchased: boolean
      SalesDetails: {type: object, decimal_members: [UnitPrice]}
      PurchaseDetails: {type: object, decimal_members: [UnitPrice]}
      QuantityOnHand: decimal
      UpdatedDateUTC: {type: timestamptz, read_only: true}
  accounts:
    title: Accounts
    id: AccountID
    list: /api.xro/2.0/Accounts
    item: /api.xro/2.0/Accounts/${id}
    by: none
    total: $count(Accounts)
    find: {fields: [Code, Name]}
    create: {path: /api.xro/2.0/Accounts}
    update: {body: {Accounts: ["${values}"]}}
    delete: {error_if: $exists(*.ValidationErrors.Message)}
    fields:
      AccountID: {type: uuid, read_only: true}
      Code: string
      Name: string
      Type: string
      Status: string
      Description: string
      TaxType: string
      CurrencyCode: string
      Class: {type: string, read_only: true}
      UpdatedDateUTC: {type: timestamptz, read_only: true}
operations:
  organisations:
    summary: List the organisations that have granted access, each with its `tenantId`.
    effect: pure
    binding: {method: GET, path: /connections, by: none, error_if: "false"}
webhooks:
  events:
    summary: Contacts, invoices or credit notes have changed. The key is the app's webhook key.
    auth: hmac
    signature: x-xero-signature
    encoding: base64
    reply: empty
    handshake: {match: {body.events: []}}
