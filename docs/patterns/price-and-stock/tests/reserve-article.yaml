process: reserve-article
cases:
  - name: stock is reserved at the current price
    input: [{article: A-1, pieces: 3}]
    answers:
      price: [[{price: "9.50", currency: EUR}]]
      reserve: [{reservation: 7, left: 1}]
    expect:
      effects: [reserve]
      answer: {status: 201, body: {reservation: 7, article: A-1, pieces: 3, price: "9.50", currency: EUR}}
  - name: nothing is reserved if stock is insufficient
    input: [{article: A-1, pieces: 5}]
    answers:
      price: [[{price: "9.50", currency: EUR}]]
      reserve: [{reservation: null, left: 4}]
    expect: {answer: {status: 409, body: {error: 4 are left}}}
  - name: an unknown article returns 404
    input: [{article: A-3, pieces: 1}]
    answers: {price: [[]]}
    expect: {effects: [], answer: {status: 404, body: {error: there is no article A-3}}}
