molecule: 2
process: refund-approval
owner: you@example.com
description: Pay small refunds at once, and large ones after a person approves.
trigger:
  type: http.listen
  method: POST
  path: /refund-approval
  reply: accepted
  dedup: refund
options:
  track:
    refund: refund
steps:
  - id: is-large
    type: decision
    if: amount > 100
    then:
      - id: ask-approver
        type: approval
        show:
          refund: refund
          customer: customer
          amount: amount
        timeout: 2d
        on_timeout: reject
      - id: only-approved
        type: filter
        if: decision.choice = "approve"
  - id: map-refund
    type: map
    to:
      refund: refund
      amount: amount
  - id: pay-refund
    type: http.request
    connection: refund-approval-api
    method: PUT
    path: /refunds/${refund}
