molecule: 2
process: receive-notification
description: Receive requests from notify-partner, accepting only recent ones signed with the shared key.
owner: shop@example.com
trigger:
  type: http.listen
  method: PUT
  path: /changes
  reply: accepted
  auth: hmac
  connection: partner-key
  signature: x-signature
  prefix: "sha256="
  timestamp: x-signed-at
  dedup: change
steps:
  - id: keep
    type: sql.upsert
    connection: store
    table: articles
    match: [article]
    values: {article: article, price: price}
    timeout: 5s
    accept_warnings: [shared_table]   # load-catalogue sets only the name
