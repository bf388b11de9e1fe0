process: confirm-order
cases:
  - name: stores an order, then confirms it
    trigger: {name: sftp.watch, file: order-7.json, record: 0, line: 1}
    input: {number: "7", article: "4711"}
    expect:
      documents: [{number: "7", accepted: true}]
      effects: [store, confirm]
  - name: retries after the server disconnects
    input: {number: "7", article: "4711"}
    answers:
      confirm: [{error: transient.unknown, code: connection_failed}, []]
    expect: {effects: [store, confirm]}
