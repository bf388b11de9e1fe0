molecule: 2
process: take-edi-order
description: >-
  Process a partner's X12 850 orders. Orders above 10,000 need approval. Stock is reserved in one database and the order is stored in
  another; if either write fails, the other is compensated. The partner receives an 855 with the outcome.
owner: orders@example.com
trigger:
  type: file.watch
  connection: partners
  pattern: "*.850"
  format: x12
  per: document
  after: {completed: {move: done/}, failed: {move: failed/}}
options: {timeout: 5d, track: {order: 'segments[tag="BEG"].e3.c1'}}
steps:
  - id: order
    type: map
    to:
      number: segments[tag="BEG"].e3.c1
      partner: interchange.e6.c1
      "lines[]": 'segments[tag="PO1"].{"article": e7.c1, "pieces": $number(e2.c1), "price": e4.c1}'
  - {id: sum, type: map, merge: true, to: {total: "$round_half_up($sum(lines.(pieces * price)), 2)"}}
  - id: release
    type: approval
    when: total > 10000
    show: {order: number, partner: partner, total: total}
    timeout: 2d
    on_timeout: reject
  - id: accept
    type: try
    each: false
    body:
      - {id: refuse, type: raise, when: decision.choice = "reject", code: REJECTED, message: nobody released it}
      - id: reserve
        type: sql.insert
        connection: stock
        table: reserved
        once_per: {reservation: "[partner, number]"}
        values: 'lines.{"number": $$.number, "article": article, "pieces": pieces}'
        timeout: 10s
        verify:
          steps: [{id: is-reserved, type: sql.query, connection: stock, statement: "SELECT count(*) AS found FROM reserved WHERE number = :number", parameters: {number: number}, timeout: 10s}]
          done_if: found > 0
          not_done_if: found = 0
        undo:
          - {id: give-back, type: sql.delete, connection: stock, table: reserved, match: [number], values: {number: number}, timeout: 10s}
      - id: write
        type: sql.insert
        connection: orders
        table: orders
        once_per: {order: "[partner, number]"}
        values: {number: number, partner: partner, total: total, lines: $serialize(lines)}
        timeout: 10s
        verify:
          steps: [{id: is-written, type: sql.query, connection: orders, statement: "SELECT count(*) AS found FROM orders WHERE number = :number", parameters: {number: number}, timeout: 10s}]
          done_if: found > 0
          not_done_if: found = 0
        undo:
          - {id: take-out, type: sql.delete, connection: orders, table: orders, match: [number], values: {number: number}, timeout: 10s}
      - {id: accepted, type: map, merge: true, to: {answer: '"AD"'}}
    catch:
      - steps:
          - {id: rejected, type: map, merge: true, to: {answer: '"RD"'}}
  - id: count
    type: sql.insert
    connection: orders
    table: answers
    values: {number: number, answer: answer}
    returning: id
    exactly_once: true
    accept_warnings: [missing_once_per]  # Each answer needs a control number of its own.
    timeout: 10s
    output: {into: control}
  - id: acknowledge
    type: file.write
    connection: partners
    path: "out/${number}.855"
    format: x12
    content:
      interchange:
        {e5: ZZ, e6: SELLER, e7: ZZ, e8: "${partner}", e9: '${$now("[Y01][M01][D01]")}', e10: '${$now("[H01][m01]")}', e12: "00501", e13: "${control.id}", e15: P}
      group: {e1: PR, e2: SELLER, e3: "${partner}", e6: "${control.id}", e7: X, e8: "005010"}
      message: {e1: 855}
      segments: [{tag: BAK, e1: "00", e2: "${answer}", e3: "${number}", e4: '${$now("[Y0001][M01][D01]")}'}]
    timeout: 10s
