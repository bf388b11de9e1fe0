molecule: 2
process: lookup-api
owner: you@example.com
description: Get one customer by ID.
trigger:
  type: http.listen
  method: GET
  path: /lookup-api/{id}
  parameters:
    id: integer
  result: one
options:
  track:
    customer: $trigger.path.id
steps:
  - id: find-customer
    type: sql.query
    connection: lookup-api-db
    statement: SELECT id, name, email FROM customers WHERE id = :id
    parameters:
      id: $trigger.path.id
