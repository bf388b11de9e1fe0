process: pay-invoice
cases:
  - name: pays once although the bank is briefly down
    input: {number: "7", customer: Ada, amount: "9.50"}
    answers:
      pay: [{status: 503}, {status: 503}, {status: 201}]
      ask: {done: {status: 200}, not_done: {status: 404}}
    expect:
      documents: [{number: "7", customer: Ada, amount: "9.50", state: paid}]
      effects: [pay, keep]
  - name: pays once despite a crash during the request
    input: {number: "7", customer: Ada, amount: "9.50"}
    answers:
      pay: {status: 201}
      ask: {done: {status: 200}, not_done: {status: 404}}
    crash: {during: pay}
    expect: {effects: [pay, keep]}
  - name: insufficient funds for one invoice do not affect the other
    input: [{number: "7", customer: Ada, amount: "9.50"}, {number: "8", customer: Ada, amount: "900.00"}]
    answers:
      pay: [{status: 201}, {status: 402}]
      ask: {done: {status: 200}, not_done: {status: 404}}
    expect:
      documents:
        - {number: "7", customer: Ada, amount: "9.50", state: paid}
        - {number: "8", customer: Ada, amount: "900.00", state: no money}
