process: late-flights
cases:
  - name: a late flight is stored and told
    input: [{carrier: UA, flight: "1545", dep_delay: "42", tailnum: N14228, time_hour: "2013-01-01T10:00:00Z"}]
    answers:
      tell: [{status: 201}]
      ask: {done: {status: 200}, not_done: {status: 404}}
    expect:
      documents: [{flight: UA1545, airline: United Air Lines Inc., minutes: 42, at: "2013-01-01T10:00:00Z"}]
      effects:
        - step: store
          sent: {flight: UA1545, airline: United Air Lines Inc., minutes: 42, at: "2013-01-01T10:00:00Z"}
        - tell
  - name: nothing is done twice when a worker dies
    input: [{carrier: UA, flight: "1545", dep_delay: "42", tailnum: N14228, time_hour: "2013-01-01T10:00:00Z"}]
    answers:
      tell: [{status: 201}]
      ask: {done: {status: 200}, not_done: {status: 404}}
    crash: {after: store}
    expect: {state: COMPLETED, effects: [store, tell]}
  - name: the airline is notified once of a flight that arrives twice
    input:
      - {carrier: UA, flight: "1545", dep_delay: "42", tailnum: N14228, time_hour: "2013-01-01T10:00:00Z"}
      - {carrier: UA, flight: "1545", dep_delay: "42", tailnum: N14228, time_hour: "2013-01-01T10:00:00Z"}
    answers:
      tell: [{status: 201}]
      ask: {done: {status: 200}, not_done: {status: 404}}
    crash: {after: tell}
    expect: {state: COMPLETED, effects: [store, store, tell]}
  - name: a flight in time leaves no trace
    input: [{carrier: UA, flight: "1545", dep_delay: "3", tailnum: N14228, time_hour: "2013-01-01T10:00:00Z"}]
    expect: {effects: []}
