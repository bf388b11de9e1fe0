process: notify-partner
cases:
  - name: notifies the partner
    input: {change: C7, article: A1, price: "9.50"}
    answers: {notify: {status: 202}}
    expect: {effects: [{step: notify, target: PUT /changes}]}
