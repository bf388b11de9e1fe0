molecule: 2
process: erp-list-shipped-orders
description: Output the shop's `id` of each order whose delivery was completed since the last run.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: fulfillments, type: netsuite.item_fulfillments.list, connection: netsuite, cursor: lastModifiedDate}
  - id: orders
    type: netsuite.query
    connection: netsuite
    statement: >-
      SELECT DISTINCT o.externalid FROM transactionline l JOIN transaction o ON o.id = l.createdfrom
      WHERE l.transaction = ? AND o.externalid LIKE 'SHOP-%' ORDER BY o.externalid
    values: ["${id}"]
  - {id: order, type: map, to: {id: '$substringAfter(externalid, "SHOP-")'}}
  - {id: once, type: distinct, key: id}
  - {id: documents, type: call, process: netsuite-read-order}
  - {id: complete, type: filter, if: is_shipped}
  - {id: key, type: map, to: {id: id}}
