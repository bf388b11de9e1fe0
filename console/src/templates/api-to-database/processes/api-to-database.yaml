molecule: 2
process: api-to-database
owner: you@example.com
description: Copy the items of all pages of an API's list into a table every hour.
trigger:
  type: schedule
  cron: "0 * * * *"
options:
  overlap: skip
  track:
    day: $local_date($now(), "UTC")
steps:
  - id: read-pages
    type: http.paginate
    connection: api-to-database-api
    path: /products
    by: page
    items: items
    pages_max: 1000
  - id: map-row
    type: map
    to:
      id: id
      name: name
      stock: inventory.available
  - id: save-row
    type: sql.upsert
    connection: api-to-database-db
    table: products
    match: [id]
    create: true
