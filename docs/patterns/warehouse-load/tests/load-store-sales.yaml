process: load-store-sales
cases:
  - name: a row with an unreadable price is set aside, and one of two is more than max_failed
    answers:
      read:
        - - {sale: "1", customer: Zoë, quantity: "3", price: "19.995", day: "2026-03-01"}
          - {sale: "2", customer: Ada, quantity: "1", price: "n/a", day: "2026-03-01"}
    expect:
      state: FAILED
      effects:
        - step: keep
          sent: {id: "1", channel: store, customer: Zoë, pieces: "3", total: "59.99", day: "2026-03-01"}
      dead_letters: [{step: row, code: data}]
  - name: a sale of four pieces is wholesale
    answers:
      read: [[{sale: "3", customer: Ada, quantity: "4", price: "2.50", day: "2026-03-01"}]]
    expect:
      effects:
        - step: keep-wholesale
          sent: {id: "3", channel: store, customer: Ada, pieces: "4", total: "10.00", day: "2026-03-01"}
