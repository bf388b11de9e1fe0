molecule: 2
process: await-payment
description: Poll the bank for up to an hour until a transfer is settled.
owner: finance@example.com
trigger: {type: manual}
steps:
  - id: settled
    type: repeat
    until: payment.state = "settled"
    delay: 10s
    cap: 5m
    max: 200
    timeout: 1h
    steps:
      - id: look
        type: http.request
        connection: bank
        path: "/payments/${number}"
        timeout: 5s
        output: {into: payment}
