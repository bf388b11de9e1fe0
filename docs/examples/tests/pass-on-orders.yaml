process: pass-on-orders
cases:
  - name: forwards an order
    trigger: {message: {key: c7}}
    input: {number: 4711, country: at, lines: [{article: A-7}]}
    answers: {pass-on: {}}
    expect: {effects: [pass-on]}
  - name: does not forward an order without lines
    trigger: {message: {key: c7}}
    input: {number: 4712, country: at, lines: []}
    expect: {effects: []}
