process: send-changes
cases:
  - name: sends a new article
    input: {article: A1, name: Cup, price: "9.50"}
    answers: {send: {status: 200}}
    expect: {effects: [send, keep]}
  - name: does not resend an unchanged article
    input: {article: A1, name: Cup, price: "9.50"}
    tables: {sent: {A1: 74786c508375045e603c0567a867f7e378808bc9aa82acd197d893b8ab4bfd0e}}
    expect: {effects: []}
