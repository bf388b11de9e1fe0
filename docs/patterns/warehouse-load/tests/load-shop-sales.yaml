process: load-shop-sales
cases:
  - name: an order becomes a sale
    answers:
      read: [[{id: 7, customer: Ada, pieces: 2, total: "9.00", day: "2026-03-01", updated_at: "2026-03-01T10:00:00+00:00"}]]
    expect:
      effects:
        - {step: keep, sent: {id: 7, channel: shop, customer: Ada, pieces: 2, total: "9.00", day: "2026-03-01"}}
