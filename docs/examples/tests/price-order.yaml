process: price-order
cases:
  - name: adds up the lines
    input: {number: "7", lines: [{article: A1, qty: 2}, {article: B4, qty: 1}]}
    answers: {price: [[{price: "9.50"}], [{price: "1.05"}]]}
    expect: {documents: [{number: "7", total: "20.05", places: [1, 2]}]}
