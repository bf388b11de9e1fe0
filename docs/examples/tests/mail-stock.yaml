process: mail-stock
cases:
  - name: sends the buyers one email
    trigger: {date: "2026-03-02"}
    answers: {few: [[{article: A1, stock: 2}, {article: A2, stock: 0}]]}
    expect: {effects: [{step: tell, target: mail to buyers@example.com}]}
