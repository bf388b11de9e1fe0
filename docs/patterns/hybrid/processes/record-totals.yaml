molecule: 2
process: record-totals
description: Runs at the hub. Stores a batch's totals for one article, with the name of the site that sent them.
owner: finance@example.com
trigger: {type: site, from: [warehouse]}
steps:
  - id: record
    type: sql.insert
    connection: database
    table: totals
    values: {site: $trigger.site, batch: batch, article: article, reservations: reservations, pieces: pieces}
    exactly_once: true
    timeout: 10s
