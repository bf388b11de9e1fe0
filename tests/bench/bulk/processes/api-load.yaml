molecule: 2
process: api-load
owner: bulk@example.com
trigger: {type: manual}
steps:
  - {id: read, type: http.paginate, connection: api, path: /orders, by: page, items: items, more: more, pages_max: 10000}
  - {id: keep, type: sql.upsert, connection: target, table: orders, match: [order_id], exactly_once: true}
