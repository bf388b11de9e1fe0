process: export-sales-table
cases:
  - name: all sales go to one file
    answers:
      read: [[{id: 7, channel: shop, customer: Ada, pieces: 2, total: "9.00", day: "2026-03-01"}]]
    expect:
      effects: [{step: write, target: write sales.parquet}]
