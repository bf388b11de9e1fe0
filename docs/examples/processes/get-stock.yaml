molecule: 2
process: get-stock
description: Proxy stock queries to a slow and unreliable service.
owner: shop@example.com
trigger: {type: http.listen, method: GET, path: "/stock/{article}"}
options: {durability: volatile, timeout: 20s}
steps:
  - id: ask
    type: http.request
    connection: desk
    path: "/stock/${$trigger.path.article}"
    timeout: 5s
    retry: {max: 3, first: 100ms, cap: 1s}
  - {id: shape, type: map, to: {article: $trigger.path.article, left: left}}
