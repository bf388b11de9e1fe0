process: rate-customers
cases:
  - name: stores the score and the credit limit
    input: [{customer: Ada}, {customer: Bob}]
    answers:
      score: {status: 200, body: 9}
      limit: {status: 200, body: 500}
    expect:
      documents: [{customer: Ada, score: 9, limit: 500}, {customer: Bob, score: 9, limit: 500}]
      effects: [keep, keep]
