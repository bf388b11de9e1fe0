process: pack-order
cases:
  - name: applies only the requested options
    input: {number: "7", customer: Ada, country: FR, wishes: [wrap]}
    answers: {wrap: {status: 201}}
    expect:
      documents: [{to: Ada, order: "7"}]
      effects: [{step: wrap, target: PUT /west/wrapped/7}]
