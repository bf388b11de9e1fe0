molecule: 2
process: send-totals
description: Runs at the warehouse. Closes a batch of reservations and sends only its totals per article to the hub.
owner: finance@example.com
trigger: {type: schedule, every: 15s}
options: {overlap: queue}
steps:
  - id: close
    type: sql.execute
    connection: database
    statement: "UPDATE reservations SET batch = :batch WHERE batch IS NULL"
    parameters: {batch: $execution.id}
    exactly_once: true
    timeout: 1m
  - id: totals
    type: sql.query
    connection: database
    statement: >-
      SELECT batch, article, count(*) AS reservations, sum(pieces) AS pieces
      FROM reservations WHERE batch = :batch GROUP BY batch, article
    parameters: {batch: $execution.id}
    timeout: 1m
  - {id: send, type: site.send, site: hub, process: record-totals}
