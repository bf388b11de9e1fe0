process: get-price
cases:
  - name: returns the price
    input: [null]
    trigger: {path: {article: A1}}
    answers: {find: [[{article: A1, price: "9.50"}]]}
    expect: {documents: [{article: A1, price: "9.50"}]}
  - name: returns an error for an unknown article
    input: [null]
    trigger: {path: {article: A9}}
    answers: {find: [[]]}
    expect: {error: data}
