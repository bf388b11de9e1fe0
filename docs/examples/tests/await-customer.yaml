process: await-customer
cases:
  - name: creates an order for an accepted offer
    input: {number: "7"}
    signals: [{name: taken, value: {number: "7"}}]
    answers: {order: {status: 201}}
    expect: {effects: [order]}
  - name: does nothing for a declined offer
    input: {number: "7"}
    signals: [{name: declined}]
    expect: {effects: []}
