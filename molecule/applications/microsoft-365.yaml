protocol: http
title: Microsoft 365
application:
  summary: SharePoint list items, users and groups, through Microsoft Graph.
  search_terms: [sharepoint, office 365, microsoft graph, entra id, azure ad, lists, directory]
  maturity: mock
  setup:
    - Register an application in Microsoft Entra ID, and create a client secret for it.
    - Give it the application permission Sites.Read.All of Microsoft Graph, or Sites.ReadWrite.All to write list items.
    - For users and groups, add User.ReadWrite.All and Group.ReadWrite.All. Then grant the administrator's consent.
  notes:
    - The connection test reads the root SharePoint site. If the application may not do that, change `test` in the connection's file.
    - The step `site` finds a site's ID, and the step `lists` outputs the IDs of its lists.
    - A list item is a map of its columns, with `id` and the version `_etag`.
    - "If a sync reports that no item has a column because it is empty everywhere, map it with `read: COLUMN ?? null`."
    - Users and groups have only the properties in the parameter `properties`. Add each further property that a step or a sync needs.
    - A new user needs a `passwordProfile`, whose password is stored with the execution like any other value.
    - A sync reads the whole list at each poll.
    - Entra ID can show a written user or group late. A sync waits up to a minute for it before it judges the stored values.
    - The webhook needs a subscription whose `clientState` is the listener's key. The profile does not create it. Run `renew_subscription` on a schedule, because Graph deletes a subscription when it expires.
    - A notification holds a list in `value`, and names the changed resources without their values.
    - To send email through Exchange Online, use the `mail` connector with OAuth2. Files, calendars and Teams are not included, but `http.request` and `http.paginate` can call them through this connection.
  sources:
    token request: https://github.com/MicrosoftDocs/dynamics365smb-devitpro-pb/blob/main/dev-itpro/administration/automation-apis-using-s2s-authentication.md
    scope: https://pypi.org/project/msgraph-sdk/1.65.0/
    paging: https://github.com/microsoftgraph/microsoft-graph-docs-contrib/blob/main/concepts/paging.md
    sites: https://github.com/microsoftgraph/microsoft-graph-docs-contrib/blob/main/api-reference/v1.0/api/site-getbypath.md
    reading list items: https://github.com/microsoftgraph/microsoft-graph-docs-contrib/blob/main/api-reference/v1.0/api/listitem-list.md
    creating list items: https://github.com/microsoftgraph/microsoft-graph-docs-contrib/blob/main/api-reference/v1.0/api/listitem-create.md
    updating list items: https://github.com/microsoftgraph/microsoft-graph-docs-contrib/blob/main/api-reference/v1.0/api/listitem-update.md
    users and groups: https://pypi.org/project/msgraph-sdk/1.65.0/
    properties and filters: https://www.npmjs.com/package/@microsoft/microsoft-graph-types/v/2.43.1
    late reads: https://devblogs.microsoft.com/identity/designing-for-eventual-consistency-for-microsoft-entra/
    updating users: https://github.com/microsoftgraph/microsoft-graph-docs-contrib/blob/main/api-reference/v1.0/api/user-update.md
    webhooks: https://github.com/microsoftgraph/microsoft-graph-docs-contrib/blob/main/concepts/change-notifications-delivery-webhooks.md
connection:
  ask:
    tenant: {title: Tenant, description: The ID or domain of the Microsoft Entra tenant., example: example.onmicrosoft.com, pattern: '[A-Za-z0-9][A-Za-z0-9.-]*'}
    client: {title: Client ID, description: The application (client) ID of the registration.}
  credentials:
    secret: {title: Client secret, description: "The secret's value, not its ID."}
  options:
    auth: {type: oauth2.client_credentials, client: "{client}", scope: "https://graph.microsoft.com/.default", as: form}
    test: /sites/root
  environment:
    base_url: https://graph.microsoft.com/v1.0
    token_url: "https://login.microsoftonline.com/{tenant}/oauth2/v2.0/token"
    credential: "{secret}"
defaults:
  check_id: false
  filters: [$filter, $select, $expand, $orderby]
  by: next
  next: "`@odata.nextLink`"
  items: value
  effects: {update: idempotent}
records:
  list_items:
    title: SharePoint list items
    params:
      site: {description: ID of the site.}
      list: {description: ID of the list.}
    list: /sites/${params.site}/lists/${params.list}/items?expand=fields
    item: /sites/${params.site}/lists/${params.list}/items/${id}?expand=fields
    items: '$exists(value) ? [value.$merge([fields, {"id": id, "_etag": eTag}])]'
    version: _etag
    get: {result: '$merge([fields, {"id": id, "_etag": eTag}])'}
    create: {body: {fields: "${values}"}, result: id}
    update:
      path: /sites/${params.site}/lists/${params.list}/items/${id}/fields
      headers: {If-Match: "${version}"}
      body: '${$merge([{}, $sift(values, function($value, $name) { $name != "_etag" })])}'
    fields:
      id: {type: string, read_only: true}
      _etag: {type: string, read_only: true}
  users:
    title: Users
    read_lag: 1m
    params:
      properties:
        description: The properties to read, separated by commas. They must include `id`.
        default: id,userPrincipalName,displayName,givenName,surname,mail,mailNickname,jobTitle,department,employeeId,officeLocation,accountEnabled
    list: /users?$select=${params.properties}
    item: /users/${id}?$select=${params.properties}
    find:
      query:
        $filter: >-
          ${$join($each(match, function($value, $name) {
          $name & " eq " & ($type($value) = "string" ? "'" & $replace($value, "'", "''") & "'" : $string($value) ?? "null")
          }), " and ")}
    update: {path: "/users/${id}"}
    fields:
      id: {type: string, read_only: true}
      userPrincipalName: {type: string, required: true}
      displayName: {type: string, required: true}
      mailNickname: {type: string, required: true}
      accountEnabled: {type: boolean, required: true}
      passwordProfile: {type: object, write_only: true}
      givenName: string
      surname: string
      mail: string
      jobTitle: string
      department: string
      employeeId: string
      officeLocation: string
  groups:
    title: Groups
    read_lag: 1m
    params:
      properties:
        description: The properties to read, separated by commas. They must include `id`.
        default: id,displayName,description,mail,mailNickname,mailEnabled,securityEnabled,groupTypes
    list: /groups?$select=${params.properties}
    item: /groups/${id}?$select=${params.properties}
    find:
      query:
        $filter: >-
          ${$join($each(match, function($value, $name) {
          $name & " eq " & ($type($value) = "string" ? "'" & $replace($value, "'", "''") & "'" : $string($value) ?? "null")
          }), " and ")}
    update: {path: "/groups/${id}"}
    fields:
      id: {type: string, read_only: true}
      displayName: {type: string, required: true}
      mailNickname: {type: string, required: true}
      mailEnabled: {type: boolean, required: true}
      securityEnabled: {type: boolean, required: true}
      description: string
      groupTypes: array
      mail: {type: string, read_only: true}
operations:
  site:
    summary: Read a SharePoint site by its address, to find its ID.
    effect: pure
    inputs:
      host: {required: true, description: "Host of the site, such as `example.sharepoint.com`.", schema: {type: string}}
      prefix: {description: "First part of the site's path, such as `teams`.", schema: {type: string, default: sites}}
      site_name: {required: true, description: Last part of the site's path., schema: {type: string}}
    binding: {path: "/sites/${host}:/${prefix}/${site_name}"}
  lists:
    summary: Output each list of a SharePoint site, except for system lists.
    effect: pure
    inputs:
      site: {required: true, description: ID of the site., schema: {type: string}}
    binding: {path: "/sites/${site}/lists", by: next, items: value}
  group_members:
    summary: Output each direct member of a group.
    effect: pure
    inputs:
      group: {required: true, description: ID of the group., schema: {type: string}}
    binding: {path: "/groups/${group}/members", by: next, items: value}
  renew_subscription:
    summary: Set the time at which a webhook's subscription expires.
    effect: idempotent
    inputs:
      subscription: {required: true, description: ID of the subscription., schema: {type: string}}
      expires: {required: true, description: "New expiry time in UTC, such as `2026-03-01T10:00:00Z`.", schema: {type: string}}
    binding: {method: PATCH, path: "/subscriptions/${subscription}", body: {expirationDateTime: "${expires}"}}
webhooks:
  changes:
    summary: A subscribed resource has changed.
    auth: shared_token
    token_in: body.value.clientState
    handshake: {echo: query.validationToken, authenticate: false}
    reply: accepted
