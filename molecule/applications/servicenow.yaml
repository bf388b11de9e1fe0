protocol: http
title: ServiceNow
application:
  summary: Incidents, problems, users, configuration items and any other table of a ServiceNow instance.
  search_terms: [itsm, tickets, incidents, cmdb, help desk]
  maturity: mock
  setup:
    - Create a user for Molecule, with a password and with roles that may read and write the tables.
    - Mark the user as **Web service access only**, or give it the role `snc_basic_auth_api_access`. An instance that restricts basic authentication refuses all other users.
    - For a table of your own, allow access through web services in its application access settings.
  notes:
    - Every value is a string, and a reference is the `sys_id` of its record. An empty string becomes null in the fields that the profile declares.
    - ServiceNow's times are in UTC without an offset. The profile converts the times that it declares, but no others.
    - Access rules hide records and fields without an error. ServiceNow's total counts hidden records, so the profile does not check it.
    - ServiceNow ignores a condition on an unknown field. Check the names in the parameter `filter` and in a search of `rows`, or the result has too many records.
    - A list of changes starts 12 hours before `since`, so that it is complete whichever time zone ServiceNow assumes.
    - ServiceNow cancels a slow page after it has sent the status 200. The page is then read again. If that keeps failing, lower `sysparm_limit` under `overrides`.
    - A create without a response is in doubt. Put your own key into `correlation_id`, and look for it with a `find` step in `verify`.
    - An update with `comments` or `work_notes` adds an entry each time, so an update without a response is in doubt too.
    - A search refuses a value that starts with `javascript:`, because ServiceNow would run it.
    - An administrator sets the instance's rate limits. A throttled request waits for `Retry-After`.
  sources:
    sign-in, empty values and times: https://www.servicenow.com/docs/r/api-reference/rest-api-explorer/c_RESTAPI.html
    restricted basic authentication: https://www.servicenow.com/docs/r/platform-security/authentication/basic-auth-restriction.html
    cancelled pages: https://github.com/ServiceNow/PySNC/blob/main/pysnc/record.py
    tables and paging: https://www.servicenow.com/docs/r/api-reference/rest-apis/c_TableAPI.html
    queries: https://www.servicenow.com/docs/r/platform-user-interface/c_EncodedQueryStrings.html
    escaping: https://www.servicenow.com/docs/r/api-reference/server-api-reference/GlideStringUtilScopedAPI.html
    rate limits: https://github.com/ServiceNow/ServiceNowDocs/blob/australia/markdown/api-reference/rest-api-explorer/inbound-REST-API-rate-limiting.md
    fields of users: https://github.com/ServiceNow/ServiceNowDocs/blob/australia/markdown/platform-security/ldap-integration/c_LDAPTransformMaps.md
    active users: https://github.com/ServiceNow/ServiceNowDocs/blob/australia/markdown/api-reference/rest-apis/scim-api.md
    fields of configuration items: https://github.com/ServiceNow/ServiceNowDocs/blob/australia/markdown/api-reference/rest-apis/cmdb-instance-api.md
connection:
  ask:
    address: {title: Address, description: The address of your instance., example: "https://example.service-now.com", pattern: 'https?://[^/]+'}
    user: {title: User name, description: The user that Molecule signs in as.}
  credentials:
    password: {title: Password, description: That user's password.}
  options:
    auth: {type: basic, user: "{user}"}
    headers: {Accept: application/json}
    query: {sysparm_exclude_reference_link: "true"}
    test: /v2/table/sys_user?sysparm_limit=1&sysparm_fields=sys_id
  environment: {base_url: "{address}/api/now", credential: "{password}"}
defaults:
  check_id: false
  filters: []
  id: sys_id
  changed: sys_updated_on
  empty: ""
  wrap: result
  items: result
  by: link
  total: false
  params:
    filter: {description: "An encoded query that the listed records meet, such as `active=true`.", required: false}
  list:
    retry_if: $exists(error) and $exists(result)
    query:
      sysparm_limit: 500
      sysparm_query: '${params.filter ? params.filter & "^" : ""}ORDERBYsys_id'
  changes:
    retry_if: $exists(error) and $exists(result)
    query:
      sysparm_limit: 500
      sysparm_query: >-
        ${params.filter ? params.filter & "^" : ""}sys_updated_on>=${
        $replace($substring($fromMillis(since_ms - 43200000), 0, 19), "T", " ")}^ORDERBYsys_id
  find:
    retry_if: $exists(error) and $exists(result)
    query:
      sysparm_limit: 500
      sysparm_query: >-
        ${params.filter ? params.filter & "^" : ""}${$join($each(match, function($value, $name) {
        $contains($string($value), /^\s*javascript:/i)
        ? $require(null, "ServiceNow would run the value of " & $name & " as a script")
        : $name & "=" & $replace($string($value), "^", "^^") }), "^")}^ORDERBYsys_id
  create: {body: "${values}"}
  update: {body: "${values}"}
  delete: true
records:
  incidents:
    title: Incidents
    list: {path: /v2/table/incident}
    item: /v2/table/incident/${id}
    find: {fields: [number, correlation_id, short_description]}
    fields:
      sys_id: {type: string, read_only: true}
      number: string
      short_description: string
      description: string
      state: string
      impact: string
      urgency: string
      priority: string
      assigned_to: string
      assignment_group: string
      cmdb_ci: string
      correlation_id: string
      active: string
      opened_at: {type: timestamptz, utc_as: sql}
      closed_at: {type: timestamptz, utc_as: sql}
      close_notes: string
      caller_id: string
      category: string
      close_code: string
      sys_updated_on: {type: timestamptz, utc_as: sql, read_only: true}
  problems:
    title: Problems
    list: {path: /v2/table/problem}
    item: /v2/table/problem/${id}
    find: {fields: [number, correlation_id, short_description]}
    fields:
      sys_id: {type: string, read_only: true}
      number: string
      short_description: string
      description: string
      state: string
      impact: string
      urgency: string
      priority: string
      assigned_to: string
      assignment_group: string
      cmdb_ci: string
      correlation_id: string
      active: string
      opened_at: {type: timestamptz, utc_as: sql}
      closed_at: {type: timestamptz, utc_as: sql}
      close_notes: string
      sys_updated_on: {type: timestamptz, utc_as: sql, read_only: true}
  users:
    title: Users
    list: {path: /v2/table/sys_user}
    item: /v2/table/sys_user/${id}
    find: {fields: [user_name, email]}
    fields:
      sys_id: {type: string, read_only: true}
      user_name: string
      first_name: string
      last_name: string
      email: string
      department: string
      active: string
      sys_updated_on: {type: timestamptz, utc_as: sql, read_only: true}
  configuration_items:
    title: Configuration items
    list: {path: /v2/table/cmdb_ci}
    item: /v2/table/cmdb_ci/${id}
    find: {fields: [name, serial_number, asset_tag]}
    fields:
      sys_id: {type: string, read_only: true}
      name: string
      serial_number: string
      asset_tag: string
      install_status: string
      assigned_to: string
      sys_class_name: string
      sys_updated_on: {type: timestamptz, utc_as: sql, read_only: true}
  rows:
    title: Records of any table
    list: {path: "/v2/table/${params.table}"}
    item: /v2/table/${params.table}/${id}
    params:
      table: {description: The name of the table., example: change_request}
    fields:
      sys_id: {type: string, read_only: true}
      sys_updated_on: {type: timestamptz, utc_as: sql, read_only: true}
