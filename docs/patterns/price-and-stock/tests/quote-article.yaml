process: quote-article
cases:
  - name: a quote contains the price and stock level
    trigger: {path: {article: A-1}}
    answers:
      price: [[{price: "9.50", currency: EUR}]]
      stock: [[{pieces: 4}]]
    expect:
      answer: {status: 200, body: {article: A-1, price: "9.50", currency: EUR, left: 4}}
  - name: an article without a stock record is sold out
    trigger: {path: {article: A-2}}
    answers:
      price: [[{price: "9.50", currency: EUR}]]
      stock: [[]]
    expect:
      answer: {status: 200, body: {article: A-2, price: "9.50", currency: EUR, left: 0}}
  - name: an unknown article returns 404
    trigger: {path: {article: A-3}}
    answers: {price: [[]], stock: [[]]}
    expect:
      answer: {status: 404, body: {error: there is no article A-3}}
  - name: an unavailable database returns 503
    trigger: {path: {article: A-1}}
    answers:
      price: [[{price: "9.50", currency: EUR}]]
      stock: {error: transient.definite}
    expect:
      answer: {status: 503}
