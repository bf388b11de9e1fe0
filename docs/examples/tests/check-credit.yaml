process: check-credit
cases:
  - name: continues when the bank calls back
    input: {number: "7", customer: Ada}
    answers: {ask: {status: 202}}
    signals: [{name: checked, value: {credit: true}}]
    expect: {documents: [{number: "7", credit: true}]}
  - name: times out if the bank never calls back
    input: {number: "7", customer: Ada}
    answers: {ask: {status: 202}}
    expect: {error: NO_ANSWER}
