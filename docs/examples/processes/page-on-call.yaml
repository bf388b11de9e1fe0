molecule: 2
process: page-on-call
description: Page the on-call team over two channels, and continue when one succeeds.
owner: shop@example.com
trigger: {type: manual}
steps:
  - id: wake
    type: parallel
    wait_for: any
    paths:
      phone:
        - {id: ring, type: http.request, connection: desk, method: PUT, path: "/calls/${alarm}", timeout: 10s}
      pager:
        - {id: page, type: http.request, connection: desk, method: PUT, path: "/pages/${alarm}", timeout: 10s}
  - {id: paged, type: log, message: "paged the on-call team about ${alarm}"}
