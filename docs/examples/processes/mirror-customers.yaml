molecule: 2
process: mirror-customers
description: Send added, changed and removed customers to the service desk every night.
owner: shop@example.com
trigger: {type: schedule, cron: "0 2 * * *", zone: Europe/Berlin}
steps:
  - {id: customers, type: sql.query, connection: store, statement: "SELECT id, name, mail FROM customers", timeout: 1m}
  - {id: changes, type: diff, by: id}
  - id: tell
    type: decision
    if: change = "removed"
    then: [{id: forget, type: http.request, connection: desk, method: DELETE, path: "/customers/${key}", timeout: 10s}]
    else:
      - {id: write, type: http.request, connection: desk, method: PUT, path: "/customers/${key}", body: "${value}", timeout: 10s}
