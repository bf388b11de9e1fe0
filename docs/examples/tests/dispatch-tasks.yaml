process: dispatch-tasks
cases:
  - name: starts one execution per colleague
    input: [{number: "1", name: Ada}, {number: "2", name: Bob}]
    expect:
      effects:
        - {step: start, target: start greet-colleague}
        - {step: start, target: start greet-colleague}
