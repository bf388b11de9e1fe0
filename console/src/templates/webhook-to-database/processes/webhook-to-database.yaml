molecule: 2
process: webhook-to-database
owner: you@example.com
description: Store each sign-up that arrives by webhook, and reject invalid ones.
trigger:
  type: http.listen
  method: POST
  path: /webhook-to-database
options:
  track:
    email: email
steps:
  - id: check-request
    type: validate
    rules:
      - name: the email must contain @
        that: $contains(email, "@")
      - name: the name must not be empty
        that: $trim(name) != ""
    rejected:
      - id: reject
        type: respond
        status: 422
        body: { error: "${$error.message}" }
  - id: map-row
    type: map
    to:
      email: $lowercase(email)
      name: $trim(name)
  - id: save-row
    type: sql.upsert
    connection: webhook-to-database-db
    table: sign_ups
    match: [email]
    create: true
  - id: confirm
    type: respond
    status: 201
