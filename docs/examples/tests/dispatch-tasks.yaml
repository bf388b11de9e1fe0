process: dispatch-tasks
cases:
  - name: starts one execution per task
    input: [{number: "1", text: count}, {number: "2", text: pack}]
    expect:
      effects:
        - {step: start, target: start give-task}
        - {step: start, target: start give-task}
