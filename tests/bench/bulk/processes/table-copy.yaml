molecule: 2
process: table-copy
owner: bulk@example.com
trigger: {type: manual}
steps:
  - {id: mark, type: sql.query, connection: target, rows: one,
     statement: "SELECT coalesce(max(updated_at), '2000-01-01') AS since FROM orders"}
  - {id: read, type: sql.query, connection: source, parameters: {since: since},
     statement: "SELECT * FROM orders WHERE updated_at > :since ORDER BY updated_at"}
  - {id: keep, type: sql.upsert, connection: target, table: orders, match: [order_id],
     exactly_once: true}
