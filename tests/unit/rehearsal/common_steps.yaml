# Test cases for docs/how-to/common-steps.md. `snippet` is the ID of a snippet's first step, and
# `edits` makes a change that the page describes.
- name: maps fields
  snippet: row
  input:
    - first: " Ada"
      last: "Lovelace "
      contact: {mail: Ada@Example.com}
      country: ""
      quantity: "10"
      price: "0.1005"
      day: "01.03.2026"
      at: "2026-06-30T22:30:00Z"
      phone: +49 (30) 12
      tags: [a, b]
      lines: [{sku: tea, price: 0.1, units: 3}, {sku: cup, price: 2, units: 0}]
  expect:
    documents:
      - name: Ada Lovelace
        email: ada@example.com
        source: shop
        country: DE
        size: large
        total: "1.01"
        day: "2026-03-01"
        local: 2026-07-01 00:30
        phone: "493012"
        tags: a;b
        sum_of_lines: 0.3
        items: [{code: tea}]
- name: filters, sorts and deduplicates
  snippet: paid
  input:
    - {id: 1, state: paid, amount: "20", email: A@x}
    - {id: 2, state: open, amount: "500", email: b@x}
    - {id: 3, state: sent, amount: "100", email: a@x}
    - {id: 4, state: paid, amount: "9", email: c@x}
    - {id: 5, state: paid, amount: "30", email: d@x}
  expect:
    documents:
      - {id: 3, state: sent, amount: "100", email: a@x}
      - {id: 5, state: paid, amount: "30", email: d@x}
- name: drops a key that was seen
  snippet: new
  input: [{id: 1}, {id: 2}, {id: 1}]
  expect: {documents: [{id: 1}, {id: 2}]}
- name: keeps the first three
  snippet: whole
  input: [{id: 4}, {id: 3}, {id: 2}, {id: 1}]
  expect: {documents: [{id: 4}, {id: 3}, {id: 2}]}
- name: keeps a shorter list whole
  snippet: whole
  input: [{id: 4}]
  expect: {documents: [{id: 4}]}
- name: writes the invalid rows to one file
  snippet: check
  input: [{email: a@x, quantity: "2"}, {email: "", quantity: "1"}, {email: b@x, quantity: "0"}]
  expect:
    documents: [{email: a@x, quantity: 2}]
    sent: {keep: ["email,quantity,reason\r\n,1,email is empty\r\nb@x,0,rule not met: positive\r\n"]}
- name: splits lines
  snippet: lines
  input: [{id: 7, lines: [{sku: tea}, {sku: cup}]}, {id: 8, lines: []}]
  expect: {documents: [{order: 7, sku: tea}, {order: 7, sku: cup}]}
- name: adds up exactly
  snippet: totals
  input:
    - {id: 1, region: north, amount: "0.10"}
    - {id: 2, region: south, amount: "5"}
    - {id: 3, region: north, amount: "0.20"}
  expect:
    documents:
      - {region: north, orders: 2, total: 0.3, items: [{id: 1}, {id: 3}]}
      - {region: south, orders: 1, total: 5, items: [{id: 2}]}
- name: looks up known keys
  snippet: customer
  input: [{customer_id: 7, sku: tea, code: DE}]
  answers: {customer: [[{name: Ada}]], stock: {status: 200, body: {available: 0}}}
  expect: {documents: [{customer: Ada, available: 0, country: Germany}]}
- name: gives no values for unknown keys
  snippet: customer
  input: [{customer_id: 8, sku: cup, code: XX}]
  answers: {customer: [[]], stock: {status: 404}}
  expect: {documents: [{country: null}]}
- name: joins a file with a table
  snippet: orders
  input: [{}]
  answers:
    customers: [[{id: 7, name: Ada}, {id: 8, name: Grace}]]
    orders: [[{customer_id: "8"}, {customer_id: "9"}]]
  expect: {documents: [{customer_id: "8", customer: Grace}, {customer_id: "9"}]}
- name: joins with an empty table
  snippet: orders
  input: [{}]
  answers: {customers: [[]], orders: [[{customer_id: "8"}]]}
  expect: {documents: [{customer_id: "8"}]}
- name: writes to three tables
  snippet: save
  input: [{id: 7, total: 5}]
  expect:
    sent: {save: [{id: 7, total: 5}], append: [{order_id: 7}], mark: [{id: 7}]}
- name: writes a file per region
  snippet: name
  input: &sales [{id: 1, region: north}, {id: 2, region: south}, {id: 3, region: north}]
  expect:
    effects:
      - {step: write, target: write north.csv, sent: "id,region\r\n1,north\r\n3,north\r\n"}
      - {step: write, target: write south.csv, sent: "id,region\r\n2,south\r\n"}
- name: writes JSON arrays
  snippet: name
  edits: {"format: csv": "format: json"}
  input: *sales
  expect:
    sent: {write: [[{id: 1, region: north}, {id: 3, region: north}], [{id: 2, region: south}]]}
- name: writes XML
  snippet: name
  edits: {"format: csv": "format: xml, layout: {record: orders/order, order: {order: [region, id]}}"}
  input: [{id: 2, region: south}]
  expect: {sent: {write: [<orders><order><region>south</region><id>2</id></order></orders>]}}
- name: pays once and sets a refusal aside
  snippet: pay
  input: [{number: A-1, amount: 5}, {number: A-2, amount: 6}, {number: A-1, amount: 5}]
  answers: {pay: [{status: 201}, {status: 422}]}
  expect:
    effects: [{step: pay, target: POST /payments, sent: {reference: A-1, amount: 5}}]
    dead_letters: [{step: pay, code: http_422}]
- name: does not repeat a POST
  snippet: batch
  input: [{id: 1}]
  answers: {send: [{status: 503}]}
  expect: {state: IN_DOUBT}
- name: repeats an idempotent POST
  snippet: pay
  edits: {"once_per: {payment: number}": "effect: idempotent"}
  input: [{number: A-1, amount: 5}]
  answers: {pay: [{status: 503}, {status: 201}]}
  expect: {effects: [pay]}
- name: sends batches
  snippet: batch
  edits: {"size: 100": "size: 2"}
  input: [{id: 1}, {id: 2}, {id: 3}]
  answers: {send: {status: 200}}
  expect: {sent: {send: [{items: [{id: 1}, {id: 2}]}, {items: [{id: 3}]}]}}
- name: records a refused document and sends the others
  snippet: sending
  input: [{id: 1}, {id: 2}, {id: 3}]
  answers: {put: [{status: 200}, {status: 422}, {status: 200}]}
  expect: {sent: {put: [{id: 1}, {id: 3}], note: [{id: 2, code: http_422}]}}
- name: responds with a list
  snippet: all
  input: [{id: 1}]
  expect: {answer: {status: 200, body: {count: 1, items: [{id: 1}]}}}
- name: routes each parcel down its first matching path
  snippet: choose
  input:
    - {id: 1, country: DE, kilos: 80}
    - {id: 2, country: DE, kilos: 2}
    - {id: 3, country: US, kilos: 2}
  answers: {freight: {status: 200}, road: {status: 200}, air: {status: 200}}
  expect:
    sent:
      freight: [{id: 1, country: DE, kilos: 80}]
      road: [{id: 2, country: DE, kilos: 2}]
      air: [{id: 3, country: US, kilos: 2}]
- name: copies a column of a lookup table
  snippet: country
  input: [{code: DE}]
  expect: {documents: [{code: DE, country: Germany}]}
