molecule: 2
process: customer-sync
owner: you@example.com
description: Copy each changed customer to another system.
trigger:
  type: http.listen
  method: POST
  path: /customer-sync
  reply: accepted
  dedup: event_id
options:
  track:
    event: event_id
steps:
  - id: only-updates
    type: filter
    if: type = "customer.updated"
  - id: to-account
    type: map
    partial: false
    to:
      id: customer.id
      name: $trim(customer.company)
      email: $lowercase(customer.email)
  - id: save-account
    type: http.request
    connection: customer-sync-api
    method: PUT
    path: /accounts/${id}
