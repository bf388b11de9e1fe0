process: load-prices
cases:
  - name: stores the rows that have a price
    trigger: {date: "2026-03-02"}
    answers:
      read: [[{article: "4711", price: 2.5}, {article: A-7, price: null}]]
    expect:
      documents: [{article: "4711", price: 2.5}]
      effects: [fetch, store]
  - name: retries while the price list is unavailable
    trigger: {date: "2026-03-02"}
    answers:
      fetch: [{error: transient.unknown, code: cut_off}, []]
      read: [[{article: "4711", price: 2.5}]]
    expect: {effects: [fetch, store]}
