molecule: 2
process: record-stock-change
description: Runs at the store. Appends each stock level from the warehouse to the store's database.
owner: store@example.com
trigger: {type: site, from: [warehouse]}
steps:
  - {id: record, type: sql.insert, connection: database, table: stock_levels, exactly_once: true, timeout: 10s}
