molecule: 2
process: read-changes
description: Forward each change since the last run once.
owner: shop@example.com
trigger: {type: schedule, every: 5m}
steps:
  - {id: mark, type: table.get, table: marks, key: '"orders"', missing: "null", output: {into: mark}}
  - id: changed
    type: sql.query
    connection: store
    statement: "SELECT number, place FROM changes WHERE place > :place ORDER BY place"
    parameters: {place: "mark ? mark.place : 0"}
    rows: all
    timeout: 10s
    output: {into: changes}
  - {id: some, type: filter, if: $count(changes) > 0}
  - {id: tell, type: http.request, connection: desk, method: PUT, path: "/changes/${changes[-1].place}", timeout: 10s}
  - {id: done, type: table.put, table: marks, key: '"orders"', value: {place: "${changes[-1].place}"}, if: unchanged, was: mark}
