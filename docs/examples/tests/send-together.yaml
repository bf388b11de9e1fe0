process: send-together
cases:
  - name: waits while parts are missing
    input: {order: A1, parts: 2, box: b1}
    expect: {documents: [], effects: [{step: complete, target: add to A1}]}
  - name: ships all parts when the last one arrives
    input: {order: A1, parts: 2, box: b2}
    answers:
      complete: [[{order: A1, parts: 2, box: b1}, {order: A1, parts: 2, box: b2}]]
      send: {status: 204}
    expect:
      effects:
        - complete
        - {step: send, target: PUT /deliveries/A1, sent: {order: A1, packed: 2, boxes: [b1, b2]}}
