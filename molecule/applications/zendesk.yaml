protocol: http
title: Zendesk
application:
  summary: Tickets, users, organizations and groups of Zendesk Support.
  search_terms: [support, help desk, tickets, customer service]
  maturity: mock
  setup:
    - As an administrator, open Apps and integrations, APIs, OAuth clients in Admin Center, and add a confidential client.
    - Copy the client's identifier and its secret.
  notes:
    - The profile signs in with OAuth2, because Zendesk no longer issues API tokens.
    - Tickets are listed through the incremental export, which only administrators may read. It allows 10 requests a minute, and leaves out tickets that changed in the last minute.
    - A sync that creates tickets must match them by `external_id`, or its deployment is refused. With another field, it cannot see a ticket that has changed in the last minute, and would create it again.
    - The step `tickets.find` may lack archived tickets. A sync also looks in the export, so it finds them.
    - A sync notices a deleted ticket when it next reads the whole list, which `scan_every` sets.
    - "A new ticket needs `comment: {body: TEXT}`, which becomes its `description`. A `comment` in an update is added to the ticket, so an update is not repeated after a lost response."
    - The rate of 200 requests a minute is that of the Team plan. Raise it in the connection's file if your plan allows more.
    - A create whose response was lost is in doubt, because the profile does not rely on Zendesk's idempotency keys. Updates do not check for concurrent edits.
    - A webhook's secret is its signing secret. You choose the body in Zendesk, so add `dedup` to the trigger if it has an ID.
    - The filters of `tickets.find` and `users.find` are confirmed only by third-party copies of Zendesk's API description. If Zendesk ignored one, the search would be slow, but its result would be right.
    - "A new user or address gets no verification email. To send one to a new user, add `skip_verify_email: false` to the values."
    - An update of a user's `email` adds the address as the primary one, and keeps the former one. Zendesk refuses an address that a user already has, so make such an address primary in Zendesk.
    - A sync of users, and `users.list` with `since`, read the incremental export too. With `cursor`, that step reads all users and outputs the changed ones.
    - Full-text search, attachments and the help center are left out.
  sources:
    sign-in: https://developer.zendesk.com/api-reference/ticketing/oauth/grant_type_tokens/
    scope: https://github.com/zendesk/zendesk_api_client_php/blob/master/src/Zendesk/API/Utilities/OAuth.php
    OAuth clients: https://support.zendesk.com/hc/en-us/articles/4408845965210
    end of API tokens: https://developer.zendesk.com/documentation/api-basics/authentication/oauth-migration/
    paging and record types: https://github.com/zendesk/zendesk_api_client_rb
    deleted users and groups: https://github.com/zendesk/zendesk_api_client_rb/tree/master/spec/live
    ticket endpoints: https://github.com/zendesk/zendesk_api_client_php/blob/master/src/Zendesk/API/Resources/Core/Tickets.php
    other endpoints and their filters, read in third-party copies of Zendesk's OpenAPI description: https://github.com/api-evangelist/zendesk/tree/main/openapi/_original
    archived tickets, read in a third-party copy: https://support.zendesk.com/hc/en-us/articles/4408887617050
    email addresses: https://developer.zendesk.com/api-reference/ticketing/users/user_identities/
    export of tickets: https://developer.zendesk.com/documentation/ticketing/managing-tickets/using-the-incremental-export-api
    limits of the export, and its parameters in a third-party copy: https://developer.zendesk.com/api-reference/ticketing/ticket-management/incremental_exports/
    creating tickets: https://developer.zendesk.com/documentation/ticketing/managing-tickets/creating-and-updating-tickets
    rate limits: https://developer.zendesk.com/rest_api/docs/support/usage_limits
    webhooks: https://developer.zendesk.com/documentation/webhooks/verifying/
connection:
  ask:
    subdomain: {title: Subdomain, description: The part of the account's address before .zendesk.com., example: acme, pattern: "[A-Za-z0-9][A-Za-z0-9-]*"}
    client: {title: Client identifier, description: The identifier of the OAuth client., example: molecule}
  credentials:
    secret: {title: Client secret, description: The secret of the OAuth client.}
  options:
    auth: {type: oauth2.client_credentials, client: "{client}", scope: read write, as: json}
    # Anonymous users may read /users/me, so it would prove nothing.
    test: {path: /groups, query: {"page[size]": "1"}}
  rate: {limit: 200, per: 1m}
  environment:
    base_url: https://{subdomain}.zendesk.com/api/v2
    token_url: https://{subdomain}.zendesk.com/oauth/tokens
    credential: "{secret}"
defaults:
  check_id: false
  filters: []
  by: cursor
  next: meta.after_cursor
  more: meta.has_more
  parameter: page[after]
  update: {method: PUT, send: changes}
  delete: true
records:
  tickets:
    title: Tickets
    list: /incremental/tickets/cursor?start_time=0&exclude_deleted=true&support_type_scope=all
    item: /tickets/${id}
    items: tickets
    wrap: ticket
    next: after_cursor
    more: end_of_stream = false
    parameter: cursor
    changes: /incremental/tickets/cursor?start_time=${$floor(since_ms / 1000)}&exclude_deleted=true&support_type_scope=all
    # The search has the tickets of the last minute, but may lack archived ones.
    find:
      fields: [external_id]
      partial: true
      path: /tickets
      query: {"page[size]": 100, external_id: "${match.external_id}", support_type_scope: all}
      by: cursor
      next: meta.after_cursor
      more: meta.has_more
      parameter: page[after]
    # The export lags by a minute.
    overlap: 3m
    settle: 3m
    create: /tickets
    effects: {update: once}
    fields:
      id: {type: integer, read_only: true}
      external_id: string
      subject: string
      description: {type: string, read_only: true}
      status: {type: string, description: "For example, `open`, `solved` or `closed`."}
      priority: string
      requester_id: {type: integer, description: "An `id` from `users`, not an `external_id`."}
      assignee_id: {type: integer, description: An `id` from `users`. A group belongs in `group_id`.}
      group_id: integer
      organization_id: {type: integer, description: "An `id` from `organizations`, not an `external_id`."}
      tags: array
      custom_fields: array
      comment: {type: object, write_only: true}
      updated_at: {type: timestamptz, read_only: true}
  users:
    title: Users
    list: {path: /users, query: {"page[size]": 100}}
    item: /users/${id}
    items: users
    wrap: user
    find: {fields: [external_id], query: {"page[size]": 100, external_id: "${match.external_id}"}}
    changes:
      path: /incremental/users/cursor?start_time=${$floor(since_ms / 1000)}
      items: $exists(users) ? $list(users[$not(active = false)])
      by: cursor
      next: after_cursor
      more: end_of_stream = false
      parameter: cursor
    overlap: 3m
    get: {missing_if: body.user.active = false}
    create: {path: /users, body: {user: "${$merge([{'skip_verify_email': true}, values])}"}}
    # An `email` in an update of the user would only add a second address.
    field_update:
      fields: [email]
      method: POST
      path: /users/${id}/identities
      body: {identity: {type: email, value: "${values.email}", primary: true, skip_verify_email: true}}
    read_back: true
    fields:
      id: {type: integer, read_only: true}
      external_id: string
      name: {type: string, required: true}
      email: string
      phone: string
      role: string
      organization_id: {type: integer, description: "An `id` from `organizations`, not an `external_id`."}
      suspended: boolean
      updated_at: {type: timestamptz, read_only: true}
  organizations:
    title: Organizations
    list: {path: /organizations, query: {"page[size]": 100}}
    item: /organizations/${id}
    items: organizations
    wrap: organization
    fields:
      id: {type: integer, read_only: true}
      external_id: string
      name: {type: string, required: true}
      notes: string
      domain_names: array
      updated_at: {type: timestamptz, read_only: true}
  groups:
    title: Groups
    list: {path: /groups, query: {"page[size]": 100}}
    item: /groups/${id}
    items: $exists(groups) ? $list(groups[$not(deleted = true)])
    wrap: group
    get: {missing_if: body.group.deleted = true}
    fields:
      id: {type: integer, read_only: true}
      name: {type: string, required: true}
      description: string
      updated_at: {type: timestamptz, read_only: true}
operations:
  ticket_comments:
    summary: Read all comments of a ticket, the oldest first.
    effect: pure
    inputs:
      ticket: {required: true, description: The ticket's ID., schema: {type: integer}}
    binding: {method: GET, path: "/tickets/${ticket}/comments", query: {"page[size]": 100}, items: comments, by: cursor}
webhooks:
  events:
    summary: Any request of a webhook that uses POST.
    auth: hmac
    signature: x-zendesk-webhook-signature
    encoding: base64
    timestamp: x-zendesk-webhook-signature-timestamp
    signed: "{:timestamp}{body}"
    reply: accepted
