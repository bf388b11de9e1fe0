molecule: 2
process: cancel-order
description: Cancel an order only while it is still open.
owner: shop@example.com
trigger: {type: http.listen, method: DELETE, path: "/orders/{order}"}
steps:
  - id: trying
    type: try
    body:
      - {id: cancel, type: table.put, table: orders, key: $trigger.path.order, if: equals, equals: open, value: cancelled}
      - {id: done, type: respond, status: 200, body: cancelled}
    catch:
      - errors: [table_conflict]
        steps: [{id: late, type: respond, status: 409, body: it is on its way}]
