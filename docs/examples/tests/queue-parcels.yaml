process: queue-parcels
cases:
  - name: queues large and small parcels separately
    input: [{id: p1, customer: Ada, size: small}, {id: p2, customer: Bob, size: large}]
    expect:
      effects:
        - {step: enqueue, target: put into small-parcels}
        - {step: enqueue, target: put into large-parcels}
