process: keep-openings
cases:
  - name: stores an event
    input: {gate: 7, at: "2026-01-01T08:00:00Z"}
    expect: {effects: [keep]}
