process: mirror-customers
cases:
  - name: does not resend unchanged customers
    last: {changes: [{id: 1, name: Ada}, {id: 2, name: Bob}, {id: 3, name: Cy}]}
    answers:
      customers: [[{id: 1, name: Ada}, {id: 2, name: Bo}]]
      forget: {status: 204}
      write: {status: 204}
    expect:
      effects:
        - changes
        - {step: forget, target: DELETE /customers/3}
        - {step: write, target: PUT /customers/2, sent: {id: 2, name: Bo}}
