process: pass-on-openings
cases:
  - name: forwards an event under its gate's name
    input: {gate: 7, at: "2026-01-01T08:00:00Z"}
    trigger: {message: {topic: gates/7/open}}
    expect:
      effects:
        - step: tell
          target: "publish to openings: gate.7"
  - name: retries when the broker is full
    input: {gate: 7, at: "2026-01-01T08:00:00Z"}
    trigger: {message: {topic: gates/7/open}}
    answers: {tell: [{error: transient.definite, code: not_taken}, {}]}
    expect: {effects: [tell]}
