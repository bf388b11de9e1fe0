molecule: 2
process: send-stock-change
description: Runs at the warehouse. Sends each new stock level to the store, in order for each article.
owner: warehouse@example.com
trigger: {type: sql.watch, connection: database, table: stock_changes, key: id, every: 1s}
options:
  concurrency: {by: article, limit: 1}
steps:
  - id: send
    type: site.send
    site: "${$environment.values.subscriber}"
    process: record-stock-change
    key: article
    value: {article: "${article}", pieces: "${pieces}"}
