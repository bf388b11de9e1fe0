molecule: 2
process: confirm-order
description: Store each order from a wholesaler's SFTP server and upload a confirmation file.
owner: shop@example.com
trigger:
  type: sftp.watch
  connection: wholesaler
  pattern: order-*.json
  if_same_name: correction
  format: json
  after: {completed: {move: done/}, failed: {move: failed/}}
steps:
  - {id: store, type: sql.upsert, connection: store, table: orders, match: [number], values: {number: number, article: article}, timeout: 5s}
  - {id: confirmation, type: map, to: {number: number, accepted: "true"}}
  - {id: confirm, type: sftp.write, connection: wholesaler, path: "confirmed/${number}.json", timeout: 30s}
