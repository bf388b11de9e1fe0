molecule: 2
process: import-customers
description: Clean and store the customers in a file. Invalid records become dead letters.
owner: shop@example.com
trigger:
  type: file.watch
  connection: files
  pattern: customers-*.csv
  if_same_name: correction
  after: {completed: {move: done/}, failed: {move: failed/}}
options: {max_failed: 5%}
steps:
  - id: customers
    type: foreach
    concurrency: 4
    steps:
      - {id: test, type: stop, when: name = "TEST"}
      - id: clean
        type: map
        to: {id: $trim(id), name: $trim(name), country: '$uppercase(country ? country : "de")'}
      - {id: check, type: validate, rules: [{name: an id has digits alone, that: "$contains(id, /^[0-9]+$/)"}]}
      - {id: store, type: sql.upsert, connection: store, table: customers, match: [id], timeout: 5s}
