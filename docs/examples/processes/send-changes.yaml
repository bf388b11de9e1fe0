molecule: 2
process: send-changes
description: Send only new or changed articles to the service desk.
owner: shop@example.com
trigger: {type: manual}
steps:
  - {id: before, type: table.get, table: sent, key: article, missing: "null", output: {into: before}}
  - {id: changed, type: filter, if: 'before != $sha256(price & "/" & name)'}
  - {id: shape, type: map, to: {article: article, name: name, price: price}}
  - {id: send, type: http.request, connection: desk, method: PUT, path: "/articles/${article}", timeout: 10s}
  - {id: keep, type: table.put, table: sent, key: article, value: '${$sha256(price & "/" & name)}'}
