molecule: 2
process: pack-order
description: Apply an order's requested packing options at its country's warehouse.
owner: shop@example.com
trigger: {type: manual}
steps:
  - {id: where, type: lookup, table: countries, by: country, set: {warehouse: warehouse}}
  - id: engrave
    type: http.request
    when: '"engrave" in wishes'
    connection: desk
    method: PUT
    path: "/${warehouse}/engraved/${number}"
    timeout: 10s
  - id: wrap
    type: http.request
    when: '"wrap" in wishes'
    connection: desk
    method: PUT
    path: "/${warehouse}/wrapped/${number}"
    timeout: 10s
  - {id: who, type: set, set: {packed_for: customer}}
  - {id: label, type: message, value: {to: "${$properties.packed_for}", order: "${number}"}}
