process: announce-order
cases:
  - name: notifies finance of a large order
    input: {number: "1", amount: 2000}
    answers: {reserve: {status: 201}, watch: {status: 201}}
    expect: {effects: [reserve, copy, watch], documents: [{number: "1", amount: 2000}]}
  - name: does not notify finance of a small order
    input: {number: "1", amount: 20}
    answers: {reserve: {status: 201}}
    expect: {effects: [reserve, copy]}
