molecule: 2
process: take-order
description: Stores the buyer's 850 orders, and answers each with an 810 invoice.
owner: supplier@example.com
trigger: {type: as2.listen, connection: buyer-as2}
steps:
  - {id: receive, type: edi.receive, connection: buyer, timeout: 60s}
  - id: extract
    type: map
    to:
      number: segments[tag="BEG"].e3.c1
      control_number: interchange.e13.c1
  - id: store
    type: sql.insert
    connection: books
    table: orders
    values: {number: number, control_number: control_number}
    exactly_once: true
    timeout: 60s
  - id: invoice
    type: edi.send
    connection: buyer
    timeout: 60s
    content:
      message: {e1: "810"}
      segments:
        - {tag: BIG, e1: '${$now("[Y0001][M01][D01]")}', e2: "INV-${number}", e4: "${number}"}
        - {tag: TDS, e1: 3000}
