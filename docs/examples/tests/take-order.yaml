process: take-order
cases:
  - name: stores and confirms an order
    input: {number: "7", lines: [{article: A1, qty: 2}]}
    expect:
      effects: [keep]
      answer: {status: 201, body: {order: "7"}}
  - name: rejects an order without lines
    input: {number: "7", lines: []}
    expect: {effects: [], answer: {status: 422}}
