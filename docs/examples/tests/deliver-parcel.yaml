process: deliver-parcel
cases:
  - name: notifies the carrier
    input: {id: p1, customer: Ada, size: small}
    trigger: {name: queue, queue: small-parcels, key: Ada}
    answers: {tell: {status: 204}}
    expect: {effects: [tell]}
