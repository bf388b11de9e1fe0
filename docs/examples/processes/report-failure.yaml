molecule: 2
process: report-failure
description: Report each failed order and its error to the service desk.
owner: shop@example.com
trigger: {type: process, process: take-order, on: [failed]}
steps:
  - id: tell
    type: http.request
    connection: desk
    method: PUT
    path: "/failures/${execution}"
    body: {order: "${track.order}", why: "${error.message}"}
    timeout: 10s
