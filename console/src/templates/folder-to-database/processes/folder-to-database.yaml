molecule: 2
process: folder-to-database
owner: you@example.com
description: Load each new CSV file into the table customers, and then archive the file.
trigger:
  type: file.watch
  connection: folder-to-database-folder
  pattern: "*.csv"
  if_same_name: correction
  format: csv
  per: event
  after:
    completed: { move: done/ }
    failed: { move: failed/ }
options:
  track:
    id: id
steps:
  - id: check-row
    type: validate
    rules:
      - name: id must not be empty
        that: $not(id in [null, ""])
    on_error: dead_letter
  - id: map-row
    type: map
    to:
      id: id
      name: $trim(name)
      postcode: postcode
    on_error: dead_letter
  - id: save-row
    type: sql.upsert
    connection: folder-to-database-db
    table: customers
    match: [id]
    create: true
    on_error: dead_letter
