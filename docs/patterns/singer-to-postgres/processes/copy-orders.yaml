molecule: 2
process: copy-orders
description: Copy the shop's new and changed orders into the warehouse.
owner: data@example.com
trigger:
  type: singer.tap
  connection: shop
  streams: [public-orders]
  replication_keys: {public-orders: updated_at}
  every: 5m
steps:
  - id: row
    type: map
    to: {id: id, customer: customer, total: total}
  - id: keep
    type: sql.upsert
    connection: warehouse
    table: sales
    match: [id]
    timeout: 1m
