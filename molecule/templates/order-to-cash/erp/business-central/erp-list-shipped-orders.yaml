molecule: 2
process: erp-list-shipped-orders
description: Output the shop's `id` of each order whose delivery was completed since the last run.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: shipments, type: business-central.sales_shipments.list, connection: business-central, cursor: lastModifiedDateTime, filter: "startswith(externalDocumentNumber, 'SHOP-')"}
  - {id: order, type: map, to: {id: '$substringAfter(externalDocumentNumber, "SHOP-")'}}
  - {id: once, type: distinct, key: id}
  - {id: documents, type: call, process: business-central-read-order}
  - {id: complete, type: filter, if: is_shipped}
  - {id: key, type: map, to: {id: id}}
