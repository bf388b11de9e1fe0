process: export-sales
cases:
  - name: writes one object with totals by country and article
    trigger: {date: "2026-03-01"}
    answers:
      sold: [[{country: DE, article: A1, amount: "5.20"}, {country: DE, article: A1, amount: "5.30"}, {country: FR, article: A1, amount: "9.50"}]]
    expect:
      documents: [[{country: DE, article: A1, orders: 2, amount: "10.50"}, {country: FR, article: A1, orders: 1, amount: "9.50"}]]
      effects: [{step: put, target: "write day=2026-03-01/totals.parquet"}]
  - name: writes nothing on a day without sales
    trigger: {date: "2026-03-01"}
    answers: {sold: [[]]}
    expect: {effects: []}
