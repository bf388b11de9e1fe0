process: sum-scans
cases:
  - name: lists the most scanned article first
    input: {month: "2026-03"}
    answers:
      read: [["article\n4711\n4712\n4712\n"]]
    expect: {effects: [{step: write, sent: "article,scans\r\n4712,2\r\n4711,1\r\n"}]}
