process: pass-on-customers
cases:
  - name: forwards a changed customer
    input: {number: 7, what: update, id: c1, name: Ada, mail: ada@example.com}
    answers: {write: {status: 204}}
    expect:
      effects: [{step: write, target: PUT /customers/c1, sent: {name: Ada, mail: ada@example.com}}]
  - name: removes a deleted customer
    input: {number: 8, what: delete, id: c1, name: null, mail: null}
    answers: {forget: {status: 204}}
    expect:
      effects: [{step: forget, target: DELETE /customers/c1}]
