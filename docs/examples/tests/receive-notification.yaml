process: receive-notification
cases:
  - name: stores the partner's change
    input: {change: C7, article: A1, price: "9.50"}
    expect: {effects: [keep]}
