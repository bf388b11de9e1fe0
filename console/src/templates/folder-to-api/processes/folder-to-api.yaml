molecule: 2
process: folder-to-api
owner: you@example.com
description: Send each row of a new CSV file to a REST API, and then archive the file.
trigger:
  type: file.watch
  connection: folder-to-api-folder
  pattern: "*.csv"
  if_same_name: correction
  format: csv
  per: document
  after:
    completed: { move: done/ }
    failed: { move: failed/ }
options:
  track:
    article: article
steps:
  - id: map-price
    type: map
    to:
      sku: article
      price: $number(price)
  - id: send-price
    type: http.request
    connection: folder-to-api-api
    method: PUT
    path: /prices/${sku}
