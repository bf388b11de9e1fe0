molecule: 2
process: take-invoice
description: Stores the supplier's 810 invoices.
owner: buyer@example.com
trigger: {type: as2.listen, connection: supplier-as2}
steps:
  - {id: receive, type: edi.receive, connection: supplier, timeout: 60s}
  - id: extract
    type: map
    to:
      number: segments[tag="BIG"].e4.c1
      control_number: interchange.e13.c1
  - id: store
    type: sql.insert
    connection: books
    table: invoices
    values: {number: number, control_number: control_number}
    exactly_once: true
    timeout: 60s
