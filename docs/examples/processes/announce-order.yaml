molecule: 2
process: announce-order
description: Notify all departments affected by an order, in parallel.
owner: shop@example.com
trigger: {type: manual}
steps:
  - id: tell
    type: parallel
    paths:
      stock:
        - {id: reserve, type: http.request, connection: desk, method: PUT, path: "/reserved/${number}", timeout: 10s}
      finance:
        - {id: large, type: filter, if: amount > 1000}
        - {id: watch, type: http.request, connection: desk, method: PUT, path: "/watched/${number}", timeout: 10s}
      archive:
        - {id: copy, type: file.write, connection: files, path: "orders/${number}.json", timeout: 10s}
  - {id: done, type: log, message: "all know of ${number}"}
