process: report-failure
cases:
  - name: reports which order failed
    input: {execution: e1, state: FAILED, track: {order: "7"}, error: {code: timed_out, message: no answer in time}}
    answers: {tell: {status: 200}}
    expect: {effects: [{step: tell, target: PUT /failures/e1}]}
