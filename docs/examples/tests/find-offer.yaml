process: find-offer
cases:
  - name: picks the lowest price although one supplier fails
    input: {article: A1, suppliers: [north, south, west]}
    answers:
      ask:
        - {status: 200, body: {price: "9.50"}}
        - {status: 404}
        - {status: 200, body: {price: "8.90"}}
    expect: {documents: [{offers: 2, supplier: west, price: "8.90"}]}
