molecule: 2
process: pass-on-customers
description: Forward each row of the customer change table to the service desk.
owner: shop@example.com
trigger: {type: sql.watch, connection: store, table: customer_changes, key: number}
options: {concurrency: {by: id}}
steps:
  - id: tell
    type: decision
    if: what = "delete"
    then: [{id: forget, type: http.request, connection: desk, method: DELETE, path: "/customers/${id}", timeout: 10s}]
    else:
      - id: write
        type: http.request
        connection: desk
        method: PUT
        path: /customers/${id}
        body: {name: "${name}", mail: "${mail}"}
        timeout: 10s
