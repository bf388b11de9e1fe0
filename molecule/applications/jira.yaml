protocol: http
title: Jira Cloud
application:
  summary: Issues, comments, worklogs, components and projects of a Jira Cloud site.
  search_terms: [atlassian, tracker, tickets, issues, work items, jql]
  maturity: mock
  setup:
    - Choose the Atlassian account that Molecule should act as, and give it access to the projects.
    - Create an API token for that account.
    - A service account's token has scopes, and works only at `https://api.atlassian.com/ex/jira/CLOUD_ID`. Give it `read:jira-user`, `read:jira-work` and `write:jira-work`, and use that address.
  notes:
    - An issue's values are under `fields`, as in `fields.summary`. A new issue needs `fields.summary` and `fields.issuetype`.
    - Descriptions and comments are objects in the Atlassian Document Format, not strings.
    - An update cannot change the status. Use the step `transition`, with an ID from the step `transitions`.
    - Jira handles a request with an expired token as anonymous, and says so only in the header `X-Seraph-LoginReason`. The connection fails such a request with `http_401`, so a proxy must pass that header on.
    - A search leaves out the issues that the account may not see, without an error.
    - Jira's search can lack recent changes, so a sync and a list with a `cursor` look back five minutes.
    - The profile has no webhook, and sets no rate limit.
  sources:
    sign-in: https://developer.atlassian.com/cloud/jira/service-desk/basic-auth-for-rest-apis
    tokens with scopes: https://support.atlassian.com/user-management/docs/manage-api-tokens-for-service-accounts
    records and paging (a third party's copy of Atlassian's specification): https://github.com/jarekbird/jira-api-mcp-wrapper/blob/fea6054694f99860c85887a64b9f169fec71ed18/swagger-v3.v3.json
    times in JQL (a third party's copy of Atlassian's page for Data Center): https://github.com/DevGuyRash/carvana-workflows/blob/955ca42ebeb71aa59d026427b237a0a7070972e5/context/sites/atlassian/jira_advanced_searching_fields_reference.md
    anonymous searches: https://support.atlassian.com/jira/kb/jira-cloud-jql-search-rest-api-returns-200-ok-without-api-token/
    the header of a failed login: https://jira.atlassian.com/browse/ID-6351
    that header with status 200 (a report by ServiceNow): https://support.servicenow.com/kb?id=kb_article_view&sysparm_article=KB2942093
connection:
  ask:
    address: {title: Address, description: "The address of your site. For a token with scopes, use https://api.atlassian.com/ex/jira/CLOUD_ID.", example: "https://example.atlassian.net", pattern: 'https?://[^/]+(/ex/jira/[A-Za-z0-9-]+)?'}
    email: {title: Email address, description: The address of the Atlassian account.}
  credentials:
    token: {title: API token, description: An API token of that account.}
  options:
    auth: {type: basic, user: "{email}"}
    headers: {Accept: application/json}
    test: /myself
    failed_login_headers: {X-Seraph-LoginReason: "AUTHENTICATED_FAILED, AUTHENTICATION_DENIED"}
  environment: {base_url: "{address}/rest/api/3", credential: "{token}"}
defaults:
  check_id: false
  filters: []
  by: offset
  parameter: startAt
  total: total
  update: {method: PUT, send: changes}
  delete: true
records:
  issues:
    title: Issues
    params:
      project: {description: The key of the project., example: OPS}
    list:
      path: /search/jql?maxResults=100&fields=*all
      query: {jql: "project = ${$serialize(params.project)} ORDER BY key"}
    changes:
      query: {jql: "project = ${$serialize(params.project)} AND updated >= ${since_ms} ORDER BY key"}
    items: issues
    by: cursor
    next: nextPageToken
    parameter: nextPageToken
    total: false
    overlap: 5m
    settle: 5m
    changed: fields.updated
    item: /issue/${id}
    create:
      path: /issue
      body: '${$merge([values, {"fields": $merge([{"project": {"key": params.project}}, values.fields])}])}'
    update: {query: {returnIssue: "true"}}
    # An update can add a comment or a worklog.
    effects: {update: once}
    fields:
      id: {type: string, read_only: true}
      key: {type: string, read_only: true}
      fields.summary: {type: string, required: true}
      fields.description: object
      fields.issuetype: object
      fields.status: {type: object, read_only: true}
      fields.priority: object
      fields.assignee: object
      fields.labels: array
      fields.duedate: date
      fields.created: {type: timestamptz, read_only: true}
      fields.updated: {type: timestamptz, read_only: true}
  comments:
    title: Comments of an issue
    params:
      issue: {description: The key or ID of the issue., example: OPS-1}
    list: /issue/${params.issue}/comment?maxResults=100&orderBy=created
    item: /issue/${params.issue}/comment/${id}
    items: comments
    fields:
      id: {type: string, read_only: true}
      body: {type: object, required: true}
      visibility: object
      author: {type: object, read_only: true}
      created: {type: timestamptz, read_only: true}
      updated: {type: timestamptz, read_only: true}
  worklogs:
    title: Worklogs of an issue
    params:
      issue: {description: The key or ID of the issue., example: OPS-1}
    list: /issue/${params.issue}/worklog?maxResults=1000
    item: /issue/${params.issue}/worklog/${id}
    items: worklogs
    fields:
      id: {type: string, read_only: true}
      started: {type: string, required: true}
      timeSpentSeconds: integer
      comment: object
      author: {type: object, read_only: true}
      updated: {type: timestamptz, read_only: true}
  components:
    title: Components of a project
    params:
      project: {description: The key of the project., example: OPS}
    list: /project/${params.project}/component?maxResults=50&orderBy=name
    item: /component/${id}
    items: values
    create:
      path: /component
      body: '${$merge([{"project": params.project}, values])}'
    fields:
      id: {type: string, read_only: true}
      name: {type: string, required: true}
      description: string
      lead: {type: object, read_only: true}
  projects:
    title: Projects
    list: /project/search?maxResults=50&orderBy=key
    item: /project/${id}
    items: values
    create: false
    update: false
    delete: false
    fields:
      id: {type: string, read_only: true}
      key: {type: string, read_only: true}
      name: {type: string, read_only: true}
      projectTypeKey: {type: string, read_only: true}
operations:
  search:
    summary: Output the issues that a JQL query selects.
    effect: pure
    inputs:
      jql: {required: true, description: A query with at least one condition. Its text is sent unchanged., schema: {type: string}}
    binding:
      path: /search/jql?maxResults=100&fields=*all
      query: {jql: "${jql}"}
      items: issues
      by: cursor
      next: nextPageToken
      parameter: nextPageToken
  transitions:
    summary: List the transitions that an issue allows now.
    effect: pure
    inputs:
      issue: {required: true, description: The key or ID of the issue.}
    binding: {path: "/issue/${issue}/transitions", items: transitions, by: none}
  transition:
    summary: Move an issue to another status.
    effect: once
    inputs:
      issue: {required: true, description: The key or ID of the issue.}
      transition: {required: true, description: The ID of the transition.}
    binding:
      method: POST
      path: /issue/${issue}/transitions
      body: {transition: {id: "${$string(transition)}"}}
