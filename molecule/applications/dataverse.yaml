protocol: odata
title: Dataverse
application:
  summary: Accounts, contacts, leads and opportunities of Microsoft Dataverse and Dynamics 365 Sales.
  search_terms: [microsoft, dynamics 365, crm, sales, power apps, power platform]
  maturity: mock
  setup:
    - Register an application in Microsoft Entra ID, and create a client secret for it.
    - In the Dataverse environment, create an application user with that client ID, and assign it a security role.
    - For a sync, enable Track changes in the advanced options of each table. It cannot be disabled again.
  notes:
    - Leads and opportunities exist only in environments with a Dynamics 365 application.
    - Lists include inactive rows. The column `statecode` holds a row's state.
    - "A lookup is read as `_primarycontactid_value`, and written as `primarycontactid@odata.bind` with a value such as `/contacts(ID)`."
    - A sync follows the table's change tracking. A list step has no `since`, so set its `cursor` to `modifiedon`, or filter by that property.
    - "To use another table, add it to `overrides.records` with its `entity_set`, its `key`, and the type `Guid` for that key in `types`."
    - "Dataverse applies its duplicate detection rules only if the connection sends the header `MSCRM.SuppressDuplicateDetection: false`."
    - Register the webhook with the Plug-in Registration tool. Choose the authentication HttpHeader, with the key `x-webhook-key` and the listener's key as its value.
    - A webhook event names its row in `PrimaryEntityName` and `PrimaryEntityId`. An event above 256 KB has no values, so read the row with a step.
  sources:
    sign-in: https://github.com/MicrosoftDocs/powerapps-docs/blob/main/powerapps-docs/developer/data-platform/use-single-tenant-server-server-authentication.md
    scope: https://pypi.org/project/PowerPlatform-Dataverse-Client/1.1.0/
    requests: https://github.com/MicrosoftDocs/powerapps-docs/blob/main/powerapps-docs/developer/data-platform/webapi/compose-http-requests-handle-errors.md
    writes: https://github.com/MicrosoftDocs/powerapps-docs/blob/main/powerapps-docs/developer/data-platform/webapi/create-entity-web-api.md
    paging: https://github.com/MicrosoftDocs/powerapps-docs/blob/main/powerapps-docs/developer/data-platform/webapi/query/page-results.md
    changes: https://github.com/MicrosoftDocs/powerapps-docs/blob/main/powerapps-docs/developer/data-platform/use-change-tracking-synchronize-data-external-systems.md
    rate limits: https://github.com/MicrosoftDocs/powerapps-docs/blob/main/powerapps-docs/developer/data-platform/api-limits.md
    accounts and contacts: https://github.com/microsoft/PowerApps-Samples/tree/master/dataverse/orgsvc/CSharp-NETCore/DataModel/Entities
    leads and opportunities: https://github.com/MicrosoftDocs/dynamics-365-customer-engagement/tree/main/ce/developer/reference/entities
    webhooks: https://github.com/MicrosoftDocs/powerapps-docs/blob/main/powerapps-docs/developer/data-platform/register-web-hook.md
    webhook events: https://github.com/MicrosoftDocs/powerapps-docs/blob/main/powerapps-docs/developer/data-platform/use-webhooks.md
connection:
  ask:
    address: {title: Address, description: The environment's address without a path., example: "https://example.crm.dynamics.com", pattern: 'https://[^/?#]+'}
    tenant: {title: Tenant, description: The ID or domain of the Microsoft Entra tenant., example: example.onmicrosoft.com, pattern: '[A-Za-z0-9][A-Za-z0-9.-]*'}
    client: {title: Client ID, description: The application (client) ID of the registration.}
  credentials:
    secret: {title: Client secret, description: "The secret's value, not its ID."}
  options:
    auth: {type: oauth2.client_credentials, client: "{client}", scope: "{address}/.default", as: form}
    test: /WhoAmI
  rate: {limit: 6000, per: 5m}
  concurrency: 52
  environment:
    base_url: "{address}/api/data/v9.2"
    token_url: "https://login.microsoftonline.com/{tenant}/oauth2/v2.0/token"
    credential: "{secret}"
defaults:
  delta: true
  # Microsoft recommends single requests, because batches reach the limit on execution time.
  batch: false
  delete: true
  fields:
    description: string
    statecode: integer
    modifiedon: {type: timestamptz, read_only: true}
records:
  accounts:
    title: Accounts
    entity_set: accounts
    key: accountid
    types: {accountid: Guid, revenue: Decimal}
    fields:
      accountid: uuid
      name: string
      accountnumber: string
      websiteurl: string
      emailaddress1: string
      telephone1: string
      address1_line1: string
      address1_city: string
      address1_postalcode: string
      address1_country: string
      revenue: decimal
  contacts:
    title: Contacts
    entity_set: contacts
    key: contactid
    types: {contactid: Guid}
    fields:
      contactid: uuid
      firstname: string
      lastname: string
      jobtitle: string
      mobilephone: string
      fullname: {type: string, read_only: true}
      emailaddress1: string
      telephone1: string
      address1_line1: string
      address1_city: string
      address1_postalcode: string
      address1_country: string
  leads:
    title: Leads
    entity_set: leads
    key: leadid
    types: {leadid: Guid}
    fields:
      leadid: uuid
      subject: string
      companyname: string
      firstname: string
      lastname: string
      jobtitle: string
      mobilephone: string
      fullname: {type: string, read_only: true}
      emailaddress1: string
      telephone1: string
      address1_line1: string
      address1_city: string
      address1_postalcode: string
      address1_country: string
  opportunities:
    title: Opportunities
    entity_set: opportunities
    key: opportunityid
    types: {opportunityid: Guid, estimatedvalue: Decimal, actualvalue: Decimal, actualclosedate: Date}
    fields:
      opportunityid: uuid
      name: string
      estimatedvalue: decimal
      actualvalue: decimal
      closeprobability: integer
      actualclosedate: date
webhooks:
  events:
    summary: A registered step has run, such as the creation or update of a row.
    auth: shared_token
    token_in: headers.x-webhook-key
    reply: accepted
