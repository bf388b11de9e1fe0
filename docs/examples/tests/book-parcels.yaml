process: book-parcels
cases:
  - name: books the other parcels when one is rejected
    input: [{number: "1"}, {number: "2"}, {number: "3"}]
    answers: {book: [{status: 201}, {error: permanent, code: http_404}, {status: 201}]}
    expect:
      documents: [{number: "1"}, {number: "3"}]
      effects: [book, book, label, label, tell]
