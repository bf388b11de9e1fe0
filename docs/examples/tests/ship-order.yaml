process: ship-order
cases:
  - name: routes each parcel to the right carrier
    input:
      - {number: "1", country: DE, kilos: 2}
      - {number: "2", country: DE, kilos: 40}
      - {number: "3", country: NZ, kilos: 2}
    values: {audited: true}
    answers: {book: {status: 201}}
    expect:
      effects:
        - {step: book, target: PUT /post/parcels/1}
        - {step: book, target: PUT /truck/parcels/2}
        - {step: book, target: PUT /plane/parcels/3}
