process: report-shortage
cases:
  - name: reports only the articles that are running out
    input: [{article: tea, stock: 3}, {article: salt, stock: 80}]
    expect: {effects: [{step: tell, target: "notify buyers: Only 3 left of tea"}]}
