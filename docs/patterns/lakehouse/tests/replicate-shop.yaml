process: replicate-shop
cases:
  - name: a table's rows are written
    input: [{table: orders, state: orders, number: 1}]
    trigger:
      replication: {table: orders, mode: replace, key: [id], columns: [[id, bigint], [name, text]], changes: false}
    answers:
      read: [[{id: 7, name: Ada, day: "2026-01-20"}]]
    expect:
      effects:
        - {step: write, target: write orders}
        - {step: replica, target: write orders}
