molecule: 2
process: receive-crm-change
description: >-
  Receives the CRM's signed webhook for a changed customer and queues the customer for synchronization. A customer created in the
  CRM has no number yet, so one is derived from its CRM ID.
owner: customers@example.com
trigger:
  type: http.listen
  path: /customers
  reply: accepted
  auth: hmac
  connection: crm-key
  signature: x-signature
  prefix: "sha256="
  timestamp: x-signed-at
  dedup: event
  schema: {type: object, required: [event, id]}
steps:
  - {id: who, type: map, to: {number: 'number ? number : "C" & id', crm: id}}
  - {id: tell, type: queue.put, queue: customers, key: number}
