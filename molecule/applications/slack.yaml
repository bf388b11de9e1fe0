protocol: http
title: Slack
application:
  summary: Messages, channels, users and user groups of a Slack workspace.
  search_terms: [chat, messaging, post message, notifications]
  maturity: mock
  setup:
    - Create a Slack app, and give its bot the scopes that your steps need. Slack names a missing scope in its error.
    - Install the app in the workspace, and copy its bot token.
    - Invite the bot to each channel whose messages it reads or writes.
  notes:
    - Slack reports errors with status 200, and the steps fail with its error code. After `fatal_error` or `internal_error`, a write is in doubt.
    - Listing channels needs the scopes `channels:read` and `groups:read`. Users need `users:read`, and their addresses `users:read.email`.
    - A message's ID is its `ts`. Keep it as a string. To reply in a thread, set `thread_ts` in the new message.
    - "An update of a message reads it first, which needs a history scope such as `channels:history`. It keeps the message's `blocks` unless you give others, or `blocks: []`."
    - "`since` and `cursor: ts` select messages by the time of posting, so they miss later edits. A list has no replies in threads, but `get` reads one."
    - Each method has its own rate limit, and the steps wait when Slack asks them to. Post at most one message a second to a channel.
    - Users and channels can be the source of a sync. Slack cannot read a single user group, so those have only steps.
    - The webhook's secret is the app's signing secret. The listener answers Slack's URL verification itself.
    - Listing threads, files, rotating tokens and the admin methods are left out.
  sources:
    sign-in, methods, paging and request signatures: https://pypi.org/project/slack-sdk/3.53.0/
    fields: https://www.npmjs.com/package/@slack/web-api/v/8.8.0
    scopes and error codes: https://github.com/slackapi/slack-api-specs/blob/master/web-api/slack_web_openapi_v2.json
    fatal_error and internal_error, read in a third-party copy: https://docs.slack.dev/reference/methods/conversations.members
    blocks in an update: https://docs.slack.dev/reference/methods/chat.update/
    reading a reply: https://github.com/slackapi/bolt-python/issues/783
    rate limits: https://api.slack.com/docs/rate-limits
    URL verification: https://api.slack.com/events/url_verification
connection:
  credentials:
    token: {title: Bot token, description: The token that Slack shows after you install the app.}
  options:
    auth: {type: bearer}
    test: {method: POST, path: /auth.test, error_if: ok = false, error_reason: error}
  environment: {base_url: "https://slack.com/api", credential: "{token}"}
defaults:
  check_id: false
  filters: []
  by: cursor
  next: response_metadata.next_cursor
  parameter: cursor
  error_if: ok = false
  error_reason: "error & (needed ? '; the app needs the scope ' & needed : '')"
  # After these two errors, a write may have succeeded. A condition that raises an error leaves it in doubt.
  create:
    error_if: "($assert($not(error in ['fatal_error', 'internal_error']), 'Slack reported ' & error); ok = false)"
  update:
    method: POST
    error_if: "($assert($not(error in ['fatal_error', 'internal_error']), 'Slack reported ' & error); ok = false)"
  effects: {update: idempotent}
records:
  messages:
    title: Messages
    params:
      channel: {description: The channel's ID.}
    id: ts
    list: /conversations.history?channel=${params.channel}&limit=200
    items: messages
    changes: /conversations.history?channel=${params.channel}&limit=200&oldest=${$floor(since_ms / 1000)}&inclusive=true
    changed: ts
    # The history lacks the replies in threads.
    get:
      path: /conversations.replies?channel=${params.channel}&ts=${id}&limit=1
      result: messages
      missing_if: body.error = 'thread_not_found'
    create:
      path: /chat.postMessage
      body: "${$merge([values, {'channel': params.channel}])}"
      result: "$merge([message, {'ts': ts}])"
    update:
      path: /chat.update
      # A `text` alone would remove the blocks. Those of the type rich_text only mirror the text.
      body: >-
        ${$merge([$count(record.blocks[type != 'rich_text']) > 0 ? {'blocks': record.blocks} : {}, values,
        {'channel': params.channel, 'ts': id}])}
      result: "$merge([message, {'ts': ts}])"
    sync: false
    # Slack adds its own markup to links and mentions.
    read_as: {text: false, blocks: false}
    fields:
      ts: {type: string, read_only: true}
      text: string
      blocks: array
      thread_ts: string
      user: {type: string, read_only: true}
  channels:
    title: Channels
    list: /conversations.list?types=public_channel,private_channel&limit=200
    items: channels
    get: {path: "/conversations.info?channel=${id}", result: channel, missing_if: body.error = 'channel_not_found'}
    create: {path: /conversations.create, result: channel}
    update: false
    fields:
      id: {type: string, read_only: true}
      name: {type: string, required: true}
      is_private: boolean
      is_archived: {type: boolean, read_only: true}
      topic: {type: object, read_only: true}
      purpose: {type: object, read_only: true}
  users:
    title: Users
    list: /users.list?limit=200
    items: members
    get: {path: "/users.info?user=${id}", result: user, missing_if: body.error = 'user_not_found'}
    create: false
    update: false
    fields: {id: string, name: string, real_name: string, deleted: boolean, is_bot: boolean, tz: string, profile.email: string}
  usergroups:
    title: User groups
    list: /usergroups.list?include_disabled=true&include_users=true
    items: usergroups
    by: none
    create: {path: /usergroups.create, result: usergroup}
    update: {path: /usergroups.update, body: "${$merge([values, {'usergroup': id}])}", result: usergroup}
    sync: false
    fields:
      id: {type: string, read_only: true}
      name: {type: string, required: true}
      handle: string
      description: string
      users: {type: array, read_only: true}
operations:
  find_user:
    summary: Read the user who has an email address. The step fails if there is none.
    effect: pure
    inputs:
      email: {required: true, description: The user's email address., schema: {type: string}}
    binding: {method: GET, path: /users.lookupByEmail, query: {email: "${email}"}, result: user}
  rename_channel:
    summary: Rename a channel.
    effect: idempotent
    inputs:
      channel: {required: true, description: The channel's ID., schema: {type: string}}
      name: {required: true, description: The new name., schema: {type: string}}
    binding:
      method: POST
      path: /conversations.rename
      body: {channel: "${channel}", name: "${name}"}
      result: channel
      error_if: "($assert($not(error in ['fatal_error', 'internal_error']), 'Slack reported ' & error); ok = false)"
webhooks:
  events:
    summary: An event of the Events API, in the field `event`. A resent event starts no second execution.
    auth: hmac
    preset: slack
    reply: accepted
    handshake: {match: {body.type: url_verification}, echo: body.challenge}
    dedup: event_id ?? $sha256($string($))
    dedup_by: key
