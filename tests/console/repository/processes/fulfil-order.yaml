molecule: 2
process: fulfil-order
description: Charge an order exactly once, book its shipment and record it.
owner: shop@example.com
trigger: {type: manual}
options: {timeout: 30m, track: {order: number}}
steps:
  - id: check
    type: validate
    schema: {type: object, required: [number, country, total]}
  - {id: region, type: lookup, table: countries, by: country, set: {region: region}}
  # The payment service has no idempotency keys, so this request must never be repeated.
  - id: charge
    type: http.request
    connection: payments
    method: POST
    path: /payments
    body: {reference: "${number}", amount: "${total}"}
    timeout: 10s
  - id: in-europe
    type: decision
    if: region = "Europe"
    then:
      - {id: by-road, type: map, merge: true, to: {carrier: '"road"'}}
    else:
      - {id: by-air, type: map, merge: true, to: {carrier: '"air"', duty: total * 0.1}}
  - {id: book-shipment, type: http.request, connection: shipping, method: PUT, path: "/shipments/${number}", timeout: 60s}
  - {id: record, type: table.put, table: shipments, key: number, value: {carrier: "${carrier}"}}
