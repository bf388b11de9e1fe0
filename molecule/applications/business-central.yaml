protocol: odata
title: Business Central
application:
  summary: Customers, vendors, items, taxes, sales orders, shipments, invoices, payments and credit memos of Dynamics 365 Business Central online.
  search_terms: [microsoft, dynamics 365, erp, navision, accounting, invoices]
  maturity: mock
  setup:
    - Register an application in Microsoft Entra ID, and create a client secret for it.
    - Give it the application permission API.ReadWrite.All of Dynamics 365 Business Central, and grant the administrator's consent.
    - In Business Central, add its client ID on the page Microsoft Entra applications. Set the state to Enabled, and assign permission sets other than SUPER.
    - Find the company's ID, which is its `id` in the API's list `companies`.
  notes:
    - A connection reaches one company. Add a connection for each further company.
    - To create a document with its lines, give a list in `salesOrderLines`, `salesInvoiceLines` or `salesCreditMemoLines`. To read the lines, name that list or `salesShipmentLines` in the step's `expand`. A sync does not include them.
    - To correct an order, find its `sales_order_lines` by `documentId`, and write single lines.
    - "`customer_payments` are the lines of a journal. Find them by `journalId`. The API cannot post a journal, so post it in Business Central."
    - An item's `inventory`, a customer's `balanceDue` and a vendor's `balance` are calculated from ledger entries, so they can change without `lastModifiedDateTime`. A sync or a `cursor` list that uses one reads and compares all records in each run, and `since` is refused. For a large catalog, follow `item_ledger_entries` instead.
    - The API has tax groups and areas, but no rates. Business Central calculates each line's tax.
    - A line's `itemId` is the `id` of a record in `items`. The item's `number` belongs in `lineObjectNumber`, and a variant's ID in `itemVariantId`.
    - Steps output null for an empty string, the date 0001-01-01 and an ID of zeros in the declared fields, and write null in that form.
    - Let a sync match by one field. Business Central refuses a filter that joins different fields with `or`.
    - An update with an outdated `version` fails with the error `Request_EntityChanged`.
    - The webhook needs an entry in the API's `subscriptions` whose `clientState` is the listener's key. The profile neither creates nor renews it, and it expires after three days.
    - A notification holds a list in `value`, and names records without their values. If many records have changed, an entry with the `changeType` collection names a query instead.
    - Business Central deletes a subscription if the listener responds with an error other than 408, 429 or 5xx.
    - The [order-to-cash template](../order-to-cash.md) can take a shop's orders into this company. Its mapping was tested only against a mock of Business Central. The API cannot invoice an order before its delivery, so your staff ships and invoices it. A cancelled order is deleted, and a correction replaces all its lines.
    - The template enters an order's first payment in a journal, which you post and apply. It posts a credit memo for each refund. The API cannot pay a refund, so the order then fails until you have posted the journal line that its error names. An order also fails if it changes after it was released or shipped.
    - In the template, a variant's SKU is its item's number, a separator and its code. The API has no price or stock for a variant, so the shop gets the item's price and no stock. Quantities must be in base units. An invoice has the address of the customer's card.
  sources:
    sign-in: https://github.com/MicrosoftDocs/dynamics365smb-devitpro-pb/blob/main/dev-itpro/administration/automation-apis-using-s2s-authentication.md
    address: https://github.com/MicrosoftDocs/dynamics365smb-devitpro-pb/blob/main/dev-itpro/api-reference/v2.0/endpoints-apis-for-dynamics.md
    company: https://github.com/MicrosoftDocs/dynamics365smb-devitpro-pb/blob/main/dev-itpro/webservices/api-endpoint-structure.md
    records: https://github.com/MicrosoftDocs/dynamics365smb-devitpro-pb/tree/main/dev-itpro/api-reference/v2.0/resources
    tax codes, payment journals and posting, in the API's source code: https://github.com/microsoft/ALAppExtensions/tree/main/Apps/W1/APIV2/app/src/pages
    paging: https://github.com/MicrosoftDocs/dynamics365smb-devitpro-pb/blob/main/dev-itpro/webservices/Server-Driven-Paging-in-OData-Web-Services.md
    filters: https://github.com/MicrosoftDocs/dynamics365smb-devitpro-pb/blob/main/dev-itpro/webservices/use-filter-expressions-in-odata-uris.md
    rate limits: https://github.com/MicrosoftDocs/dynamics365smb-devitpro-pb/blob/main/dev-itpro/administration/operational-limits-online.md
    webhooks: https://github.com/MicrosoftDocs/dynamics365smb-devitpro-pb/blob/main/dev-itpro/api-reference/v2.0/dynamics-subscriptions.md
    outdated versions: https://github.com/MicrosoftDocs/dynamics365smb-devitpro-pb/blob/main/dev-itpro/webservices/dynamics-error-codes.md
connection:
  ask:
    tenant: {title: Tenant, description: The ID or domain of the Microsoft Entra tenant., example: example.onmicrosoft.com, pattern: '[A-Za-z0-9][A-Za-z0-9.-]*'}
    environment: {title: Environment, description: The name of the Business Central environment., example: production, pattern: '[A-Za-z0-9_-]+'}
    company: {title: Company ID, description: "The company's ID, not its name.", example: 11111111-2222-3333-4444-555555555555, pattern: '[0-9A-Fa-f-]{36}'}
    client: {title: Client ID, description: The application (client) ID of the registration.}
  credentials:
    secret: {title: Client secret, description: "The secret's value, not its ID."}
  options:
    auth: {type: oauth2.client_credentials, client: "{client}", scope: "https://api.businesscentral.dynamics.com/.default", as: form}
    query: {company: "{company}"}
    test: {path: /customers, query: {$top: "1"}}
  rate: {limit: 6000, per: 5m}
  concurrency: 5
  environment:
    base_url: "https://api.businesscentral.dynamics.com/v2.0/{tenant}/{environment}/api/v2.0"
    token_url: "https://login.microsoftonline.com/{tenant}/oauth2/v2.0/token"
    credential: "{secret}"
defaults:
  key: id
  types: {id: Guid}
  # The requests inside a batch would not name the company.
  batch: false
  # Microsoft documents server-driven paging, but no order of GUIDs.
  paging: next_link
  delete: true
  fields:
    id: {type: uuid, read_only: true}
records:
  customers:
    title: Customers
    entity_set: customers
    types: {paymentTermsId: Guid, creditLimit: Decimal}
    changed: lastModifiedDateTime
    untracked: [balanceDue]
    fields:
      number: string
      lastModifiedDateTime: {type: timestamptz, read_only: true}
      displayName: {type: string, empty: ""}
      addressLine1: {type: string, empty: ""}
      addressLine2: {type: string, empty: ""}
      city: {type: string, empty: ""}
      state: {type: string, empty: ""}
      country: {type: string, empty: ""}
      postalCode: {type: string, empty: ""}
      phoneNumber: {type: string, empty: ""}
      email: {type: string, empty: ""}
      website: {type: string, empty: ""}
      taxRegistrationNumber: {type: string, empty: ""}
      currencyCode: {type: string, empty: ""}
      paymentTermsId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000}
      creditLimit: decimal
  vendors:
    title: Vendors
    entity_set: vendors
    types: {paymentTermsId: Guid}
    changed: lastModifiedDateTime
    untracked: [balance]
    fields:
      number: string
      lastModifiedDateTime: {type: timestamptz, read_only: true}
      displayName: {type: string, empty: ""}
      addressLine1: {type: string, empty: ""}
      addressLine2: {type: string, empty: ""}
      city: {type: string, empty: ""}
      state: {type: string, empty: ""}
      country: {type: string, empty: ""}
      postalCode: {type: string, empty: ""}
      phoneNumber: {type: string, empty: ""}
      email: {type: string, empty: ""}
      website: {type: string, empty: ""}
      taxRegistrationNumber: {type: string, empty: ""}
      currencyCode: {type: string, empty: ""}
      paymentTermsId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000}
  items:
    title: Items
    entity_set: items
    types: {unitPrice: Decimal, unitCost: Decimal, inventory: Decimal}
    changed: lastModifiedDateTime
    untracked: [inventory]
    fields:
      number: string
      lastModifiedDateTime: {type: timestamptz, read_only: true}
      displayName: {type: string, empty: ""}
      itemCategoryCode: {type: string, empty: ""}
      gtin: {type: string, empty: ""}
      baseUnitOfMeasureCode: {type: string, empty: ""}
      type: string
      blocked: boolean
      unitPrice: decimal
      unitCost: decimal
      inventory: {type: decimal, read_only: true}
      taxGroupCode: {type: string, empty: ""}
  item_variants:
    title: Item variants
    entity_set: itemVariants
    changed: lastModifiedDateTime
    fields:
      itemId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: The `id` of a record in `items`.}
      itemNumber: {type: string, empty: ""}
      description: {type: string, empty: ""}
      code: string
      lastModifiedDateTime: {type: timestamptz, read_only: true}
  item_ledger_entries:
    title: Item ledger entries
    entity_set: itemLedgerEntries
    create: false
    update: false
    delete: false
    changed: lastModifiedDateTime
    fields:
      entryNumber: integer
      entryType: string
      itemNumber: {type: string, empty: ""}
      documentNumber: {type: string, empty: ""}
      postingDate: {type: date, empty: "0001-01-01"}
      quantity: decimal
      lastModifiedDateTime: {type: timestamptz, read_only: true}
  locations:
    title: Locations
    entity_set: locations
    changed: lastModifiedDateTime
    fields:
      code: string
      displayName: {type: string, empty: ""}
      city: {type: string, empty: ""}
      country: {type: string, empty: ""}
      lastModifiedDateTime: {type: timestamptz, read_only: true}
  sales_orders:
    title: Sales orders
    entity_set: salesOrders
    types: {customerId: Guid, orderDate: Date, requestedDeliveryDate: Date, totalAmountExcludingTax: Decimal, totalTaxAmount: Decimal, totalAmountIncludingTax: Decimal}
    changed: lastModifiedDateTime
    fields:
      number: string
      lastModifiedDateTime: {type: timestamptz, read_only: true}
      externalDocumentNumber: {type: string, empty: ""}
      customerNumber: {type: string, empty: "", description: The `number` of a record in `customers`.}
      currencyCode: {type: string, empty: ""}
      customerId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: "The `id` of a record in `customers`, not its `number`."}
      orderDate: {type: date, empty: "0001-01-01"}
      requestedDeliveryDate: {type: date, empty: "0001-01-01"}
      status: {type: string, read_only: true}
      totalAmountExcludingTax: {type: decimal, read_only: true}
      totalTaxAmount: {type: decimal, read_only: true}
      totalAmountIncludingTax: {type: decimal, read_only: true}
      discountAmount: decimal
      pricesIncludeTax: {type: boolean, read_only: true}
      email: {type: string, empty: ""}
      phoneNumber: {type: string, empty: ""}
      sellToAddressLine1: {type: string, empty: ""}
      sellToAddressLine2: {type: string, empty: ""}
      sellToCity: {type: string, empty: ""}
      sellToState: {type: string, empty: ""}
      sellToPostCode: {type: string, empty: ""}
      sellToCountry: {type: string, empty: ""}
      shipToName: {type: string, empty: ""}
      shipToAddressLine1: {type: string, empty: ""}
      shipToAddressLine2: {type: string, empty: ""}
      shipToCity: {type: string, empty: ""}
      shipToState: {type: string, empty: ""}
      shipToPostCode: {type: string, empty: ""}
      shipToCountry: {type: string, empty: ""}
      shipmentMethodId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: The `id` of a record in `shipment_methods`.}
      fullyShipped: boolean
  sales_order_lines:
    title: Lines of sales orders
    entity_set: salesOrderLines
    list: false
    sync: false
    save: true
    read_as: {taxCode: false}
    fields:
      documentId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: The `id` of a record in `sales_orders`.}
      sequence: integer
      lineType: {type: string, description: "For example, `Item`, `Account` or `Comment`."}
      lineObjectNumber: {type: string, empty: "", description: The `number` of the item or the account.}
      itemId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: The `id` of a record in `items`.}
      itemVariantId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: The `id` of a record in `item_variants`.}
      locationId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: The `id` of a record in `locations`.}
      description: {type: string, empty: ""}
      taxCode: {type: string, empty: "", description: "A write takes the `code` of a record in `tax_groups`. With VAT, a read gives the VAT identifier instead."}
      quantity: decimal
      unitPrice: decimal
      discountAmount: decimal
      discountPercent: decimal
      shipQuantity: decimal
      invoiceQuantity: decimal
      shippedQuantity: decimal
      invoicedQuantity: decimal
      taxPercent: {type: decimal, read_only: true}
      amountExcludingTax: {type: decimal, read_only: true}
      totalTaxAmount: {type: decimal, read_only: true}
      amountIncludingTax: {type: decimal, read_only: true}
  sales_shipments:
    title: Posted sales shipments
    entity_set: salesShipments
    create: false
    update: false
    delete: false
    changed: lastModifiedDateTime
    fields:
      number: string
      orderNumber: {type: string, empty: ""}
      externalDocumentNumber: {type: string, empty: ""}
      customerId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000}
      customerNumber: {type: string, empty: ""}
      shipmentMethodCode: {type: string, empty: ""}
      postingDate: {type: date, empty: "0001-01-01"}
      shipToName: {type: string, empty: ""}
      shipToAddressLine1: {type: string, empty: ""}
      shipToAddressLine2: {type: string, empty: ""}
      shipToCity: {type: string, empty: ""}
      shipToState: {type: string, empty: ""}
      shipToPostCode: {type: string, empty: ""}
      shipToCountry: {type: string, empty: ""}
      lastModifiedDateTime: {type: timestamptz, read_only: true}
  sales_invoices:
    title: Sales invoices
    entity_set: salesInvoices
    types: {customerId: Guid, invoiceDate: Date, postingDate: Date, dueDate: Date, totalAmountExcludingTax: Decimal, totalTaxAmount: Decimal, totalAmountIncludingTax: Decimal}
    changed: lastModifiedDateTime
    fields:
      number: string
      lastModifiedDateTime: {type: timestamptz, read_only: true}
      externalDocumentNumber: {type: string, empty: ""}
      customerNumber: {type: string, empty: "", description: The `number` of a record in `customers`.}
      currencyCode: {type: string, empty: ""}
      customerId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: "The `id` of a record in `customers`, not its `number`."}
      invoiceDate: {type: date, empty: "0001-01-01"}
      postingDate: {type: date, empty: "0001-01-01"}
      dueDate: {type: date, empty: "0001-01-01"}
      status: {type: string, read_only: true}
      totalAmountExcludingTax: {type: decimal, read_only: true}
      totalTaxAmount: {type: decimal, read_only: true}
      totalAmountIncludingTax: {type: decimal, read_only: true}
      discountAmount: decimal
      pricesIncludeTax: {type: boolean, read_only: true}
      email: {type: string, empty: ""}
      phoneNumber: {type: string, empty: ""}
      sellToAddressLine1: {type: string, empty: ""}
      sellToAddressLine2: {type: string, empty: ""}
      sellToCity: {type: string, empty: ""}
      sellToState: {type: string, empty: ""}
      sellToPostCode: {type: string, empty: ""}
      sellToCountry: {type: string, empty: ""}
      shipToName: {type: string, empty: ""}
      shipToAddressLine1: {type: string, empty: ""}
      shipToAddressLine2: {type: string, empty: ""}
      shipToCity: {type: string, empty: ""}
      shipToState: {type: string, empty: ""}
      shipToPostCode: {type: string, empty: ""}
      shipToCountry: {type: string, empty: ""}
      orderNumber: {type: string, empty: "", read_only: true}
      remainingAmount: decimal
  sales_credit_memos:
    title: Sales credit memos
    entity_set: salesCreditMemos
    changed: lastModifiedDateTime
    fields:
      number: string
      externalDocumentNumber: {type: string, empty: ""}
      customerNumber: {type: string, empty: ""}
      invoiceNumber: {type: string, empty: ""}
      currencyCode: {type: string, empty: ""}
      customerId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: The `id` of a record in `customers`.}
      invoiceId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: The `id` of a record in `sales_invoices`.}
      creditMemoDate: {type: date, empty: "0001-01-01"}
      postingDate: {type: date, empty: "0001-01-01"}
      status: {type: string, read_only: true}
      totalAmountExcludingTax: {type: decimal, read_only: true}
      totalTaxAmount: {type: decimal, read_only: true}
      totalAmountIncludingTax: {type: decimal, read_only: true}
      discountAmount: decimal
      pricesIncludeTax: {type: boolean, read_only: true}
      email: {type: string, empty: ""}
      phoneNumber: {type: string, empty: ""}
      sellToAddressLine1: {type: string, empty: ""}
      sellToAddressLine2: {type: string, empty: ""}
      sellToCity: {type: string, empty: ""}
      sellToState: {type: string, empty: ""}
      sellToPostCode: {type: string, empty: ""}
      sellToCountry: {type: string, empty: ""}
      lastModifiedDateTime: {type: timestamptz, read_only: true}
  sales_credit_memo_lines:
    title: Lines of sales credit memos
    entity_set: salesCreditMemoLines
    list: false
    sync: false
    save: true
    read_as: {taxCode: false}
    fields:
      documentId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: The `id` of a record in `sales_credit_memos`.}
      sequence: integer
      lineType: string
      lineObjectNumber: {type: string, empty: "", description: The `number` of the item or the account.}
      itemVariantId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: The `id` of a record in `item_variants`.}
      description: {type: string, empty: ""}
      taxCode: {type: string, empty: "", description: As in `sales_order_lines`.}
      quantity: decimal
      unitPrice: decimal
      discountPercent: decimal
      amountIncludingTax: {type: decimal, read_only: true}
  general_ledger_entries:
    title: General ledger entries
    entity_set: generalLedgerEntries
    create: false
    update: false
    delete: false
    changed: lastModifiedDateTime
    fields:
      entryNumber: integer
      documentType: string
      documentNumber: {type: string, empty: ""}
      accountNumber: {type: string, empty: ""}
      postingDate: {type: date, empty: "0001-01-01"}
      debitAmount: decimal
      creditAmount: decimal
      lastModifiedDateTime: {type: timestamptz, read_only: true}
  customer_payment_journals:
    title: Customer payment journals
    entity_set: customerPaymentJournals
    changed: lastModifiedDateTime
    fields:
      code: string
      displayName: {type: string, empty: ""}
      balancingAccountNumber: {type: string, empty: ""}
      lastModifiedDateTime: {type: timestamptz, read_only: true}
  customer_payments:
    title: Unposted customer payments
    entity_set: customerPayments
    list: false
    sync: false
    save: true
    changed: lastModifiedDateTime
    fields:
      journalId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: The `id` of a record in `customer_payment_journals`.}
      customerId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: The `id` of a record in `customers`.}
      appliesToInvoiceId: {type: uuid, empty: 00000000-0000-0000-0000-000000000000, description: The `id` of a record in `sales_invoices`.}
      customerNumber: {type: string, empty: ""}
      appliesToInvoiceNumber: {type: string, empty: ""}
      documentNumber: {type: string, empty: ""}
      externalDocumentNumber: {type: string, empty: ""}
      description: {type: string, empty: ""}
      postingDate: {type: date, empty: "0001-01-01"}
      amount: decimal
      lastModifiedDateTime: {type: timestamptz, read_only: true}
  payment_methods:
    title: Payment methods
    entity_set: paymentMethods
    changed: lastModifiedDateTime
    fields:
      code: string
      displayName: {type: string, empty: ""}
      lastModifiedDateTime: {type: timestamptz, read_only: true}
  shipment_methods:
    title: Shipment methods
    entity_set: shipmentMethods
    changed: lastModifiedDateTime
    fields:
      code: string
      displayName: {type: string, empty: ""}
      lastModifiedDateTime: {type: timestamptz, read_only: true}
  tax_groups:
    title: Tax groups
    entity_set: taxGroups
    changed: lastModifiedDateTime
    fields:
      code: string
      displayName: {type: string, empty: ""}
      taxType: string
      lastModifiedDateTime: {type: timestamptz, read_only: true}
  tax_areas:
    title: Tax areas
    entity_set: taxAreas
    changed: lastModifiedDateTime
    fields:
      code: string
      displayName: {type: string, empty: ""}
      taxType: string
      lastModifiedDateTime: {type: timestamptz, read_only: true}
operations:
  post_invoice:
    summary: Post a draft sales invoice.
    effect: once
    inputs:
      record_id: {required: true, description: ID of the sales invoice., schema: {type: string}}
    binding: {operation: action, name: Microsoft.NAV.post, entity_set: salesInvoices, key: "${record_id}", types: {key: Guid}}
  ship_and_invoice_order:
    summary: Ship a sales order, and post its invoice.
    effect: once
    inputs:
      record_id: {required: true, description: ID of the sales order., schema: {type: string}}
    binding: {operation: action, name: Microsoft.NAV.shipAndInvoice, entity_set: salesOrders, key: "${record_id}", types: {key: Guid}}
  cancel_invoice:
    summary: Cancel a posted sales invoice.
    effect: once
    inputs:
      record_id: {required: true, description: ID of the sales invoice., schema: {type: string}}
    binding: {operation: action, name: Microsoft.NAV.cancel, entity_set: salesInvoices, key: "${record_id}", types: {key: Guid}}
  credit_invoice:
    summary: Create a corrective credit memo for a posted sales invoice.
    effect: once
    inputs:
      record_id: {required: true, description: ID of the sales invoice., schema: {type: string}}
    binding: {operation: action, name: Microsoft.NAV.makeCorrectiveCreditMemo, entity_set: salesInvoices, key: "${record_id}", types: {key: Guid}}
  post_credit_memo:
    summary: Post a draft sales credit memo.
    effect: once
    inputs:
      record_id: {required: true, description: ID of the credit memo., schema: {type: string}}
    binding: {operation: action, name: Microsoft.NAV.post, entity_set: salesCreditMemos, key: "${record_id}", types: {key: Guid}}
webhooks:
  changes:
    summary: Records of a subscribed type were created, changed or deleted.
    auth: shared_token
    token_in: body.value.clientState
    handshake: {echo: query.validationToken, authenticate: false}
    reply: accepted
