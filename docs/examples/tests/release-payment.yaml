process: release-payment
cases:
  - name: makes a small payment without approval
    input: {number: "7", total: 20}
    answers: {pay: {status: 201}}
    expect: {effects: [pay]}
  - name: makes a large payment once approved
    input: [{number: "8", total: 5000}, {number: "9", total: 7000}]
    answers: {release: [approve, {choice: reject, by: Ada}], pay: {status: 201}}
    expect: {effects: [{step: pay, target: PUT /payments/8}]}
  - name: rejects a payment when the approval times out
    input: {number: "8", total: 5000}
    expect: {effects: []}
