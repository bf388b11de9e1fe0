process: watch-db-changes
cases:
  - name: a changed customer is queued under its number
    input: {id: 12, number: "5"}
    expect: {effects: [{step: tell, key: "5", sent: {number: "5"}}]}
