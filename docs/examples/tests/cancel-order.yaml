process: cancel-order
cases:
  - name: cancels an open order
    input: [null]
    trigger: {path: {order: "7"}}
    tables: {orders: {"7": open}}
    expect: {effects: [cancel], answer: {status: 200}}
  - name: does not cancel a shipped order
    input: [null]
    trigger: {path: {order: "7"}}
    tables: {orders: {"7": sent}}
    expect: {effects: [], answer: {status: 409}}
