process: load-catalogue
cases:
  - name: stores all rows in one batch
    input: {name: all.csv}
    answers:
      read: [["article,name\n4711,Lamp\n4712,Shade\n"]]
    expect: {effects: [store]}
