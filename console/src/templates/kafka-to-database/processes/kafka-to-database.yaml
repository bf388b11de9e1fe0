molecule: 2
process: kafka-to-database
owner: you@example.com
description: Keep the latest state of each shipment from a Kafka topic in a table.
trigger:
  type: kafka
  connection: kafka-to-database-broker
  topics: [shipments]
  per: batch
  partitioned: key
  tombstones: skip
options:
  track:
    shipment: shipment
steps:
  - id: map-row
    type: map
    partial: false
    to:
      shipment: shipment
      status: status
      city: location.city
  - id: save-row
    type: sql.upsert
    connection: kafka-to-database-db
    table: shipments
    match: [shipment]
    create: true
