process: match-payments
cases:
  - name: outputs the unpaid invoice
    input:
      - {kind: invoice, number: "1", amount: 20}
      - {kind: payment, number: "1", amount: 20}
      - {kind: invoice, number: "2", amount: 30}
    expect: {documents: [{kind: invoice, number: "2", amount: 30}]}
  - name: fails on a list without payments
    input: [{kind: invoice, number: "1", amount: 20}]
    expect: {error: assert}
