process: hand-over-parcels
cases:
  - name: queues large and small parcels separately
    input: [{id: p1, customer: Ada, size: small}, {id: p2, customer: Bob, size: large}]
    expect:
      effects:
        - {step: hand, target: put into small-parcels}
        - {step: hand, target: put into large-parcels}
