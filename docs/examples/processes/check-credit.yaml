molecule: 2
process: check-credit
description: Request a credit check with a callback URL, and wait up to two days for the result.
owner: shop@example.com
trigger: {type: manual}
steps:
  - id: ask
    type: http.request
    connection: bank
    method: PUT
    path: "/checks/${number}"
    body:
      customer: "${customer}"
      answer_to: "/api/v1/executions/${$execution.id}/signals/checked"
    timeout: 10s
  - id: answer
    type: await
    signal: checked
    timeout: 2d
    on_timeout: continue
    output: {into: check}
  - id: late
    type: decision
    if: $exists(check)
    then: [{id: good, type: map, to: {number: number, credit: check.credit}}]
    else: [{id: none, type: raise, code: NO_ANSWER, message: "the bank is silent about ${number}"}]
