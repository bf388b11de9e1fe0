process: remind-debtors
cases:
  - name: reminds each debtor
    answers:
      unpaid: [[{number: "7", customer: Ada}, {number: "8", customer: Bob}]]
      remind: {status: 204}
    expect: {effects: [remind, remind]}
  - name: logs a message when there are no debtors
    answers:
      unpaid: [[]]
    expect: {documents: [{}], effects: []}
