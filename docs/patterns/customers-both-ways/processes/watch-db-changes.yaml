molecule: 2
process: watch-db-changes
description: Queues each customer change recorded by the database, in order for each customer.
owner: customers@example.com
trigger: {type: sql.watch, connection: customers, table: customer_changes, key: id}
steps:
  - {id: tell, type: queue.put, queue: customers, key: number, value: {number: "${number}"}}
