molecule: 2
process: enrich-catalogue
description: Fetch sales figures for a large catalogue, using all nodes.
owner: sales@example.com
trigger: {type: manual}
steps:
  - {id: articles, type: split, path: articles}
  - id: all
    type: foreach
    size: 200
    concurrency: 12
    spread: true
    steps:
      - id: each
        type: foreach
        concurrency: 10
        steps:
          - id: sales
            type: http.request
            connection: desk
            path: "/sales/${article}"
            timeout: 10s
            output: {into: sales}
  - {id: best, type: aggregate, by: {group: group}, sum: {sold: sales.sold}}
