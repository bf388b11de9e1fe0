process: greet-colleague
cases:
  - name: creates the account before sending the email
    input: {number: 7, name: Ada}
    answers: {ways/open/give: {status: 201}, ways/greet/give: {status: 201}}
    expect:
      documents: [{number: 7, name: Ada}]
      effects: [ways/open/give, ways/greet/give]
