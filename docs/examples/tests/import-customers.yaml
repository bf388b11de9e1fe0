process: import-customers
cases:
  - name: trims spaces, fills in the country and skips test records
    input: [{id: " 7", name: "Ada ", country: fr}, {id: "8", name: Bob, country: ""}, {id: "9", name: TEST, country: fr}]
    expect:
      documents: [{id: "7", name: Ada, country: FR}, {id: "8", name: Bob, country: DE}]
      effects: [store, store]
  - name: fails and stores a dead letter when half the customers are invalid
    input: [{id: x, name: Eve, country: fr}, {id: "8", name: Bob, country: de}]
    expect:
      state: FAILED
      dead_letters: [{step: check, code: invalid, document: {id: x, name: Eve, country: FR}}]
      effects: [store]
