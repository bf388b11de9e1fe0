molecule: 2
process: keep-openings
description: Store each gate-opening event once, even if the broker redelivers it.
owner: shop@example.com
trigger: {type: amqp, connection: broker, queue: openings, per: batch}
steps:
  - id: keep
    type: sql.upsert
    connection: store
    table: openings
    match: [gate, at]
    exactly_once: true
    timeout: 5s
