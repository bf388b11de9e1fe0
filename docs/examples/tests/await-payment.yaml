process: await-payment
cases:
  - name: polls until the transfer is settled
    input: {number: "7"}
    answers:
      look:
        - {status: 200, body: {state: sent}}
        - {status: 200, body: {state: sent}}
        - {status: 200, body: {state: settled}}
    expect:
      documents: [{number: "7", payment: {state: settled}}]
  - name: gives up if the transfer never settles
    input: {number: "7"}
    answers:
      look: {status: 200, body: {state: sent}}
    expect: {error: repeat_timeout}
