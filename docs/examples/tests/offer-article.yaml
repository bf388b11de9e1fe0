process: offer-article
cases:
  - name: merges both responses into one offer
    input: {article: A1}
    answers:
      left: {status: 200, body: {left: 5}}
      costs: {status: 200, body: {amount: "9.50"}}
    expect: {documents: [{article: A1, left: 5, price: "9.50"}]}
