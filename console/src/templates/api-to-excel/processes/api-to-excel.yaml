molecule: 2
process: api-to-excel
owner: you@example.com
description: Write the items of all pages of an API's list to one Excel file.
trigger:
  type: manual
options:
  track:
    day: $local_date($now(), "UTC")
steps:
  - id: read-pages
    type: http.paginate
    connection: api-to-excel-api
    path: /products
    by: page
    items: items
    pages_max: 1000
    when_empty: fail
  - id: map-item
    type: map
    to:
      id: $require(id, "the item has no id")
      name: name
      price: price
  - id: one-file
    type: combine
    format: excel
  - id: write-file
    type: file.write
    connection: api-to-excel-folder
    path: export-${$local_date($now(), "UTC")}.xlsx
    format: bytes
  - id: report-file
    type: message
    value:
      file: export-${$local_date($now(), "UTC")}.xlsx
