process: tell-partner
cases:
  - name: notifies the partner
    input: {change: C7, article: A1, price: "9.50"}
    answers: {tell: {status: 202}}
    expect: {effects: [{step: tell, target: PUT /changes}]}
