# A shipping notice. Each packing level refers to its parent by number.
standard: edifact
message: DESADV
version: D:96A:UN
segments:
  - segment: BGM
    required: true
    fields:
      type: {at: e1.c1, default: "351"}
      number: {at: e2, required: true, max_length: 35}
      purpose: {at: e3, default: "9", description: 9 for a new document or 1 to cancel one}
  - {use: date, required: false}
  - {segment: DTM, when: {e1: "11"}, fields: {shipped_date: {at: e1.c2, type: date, format_at: e1.c3, required: true}}}
  - {segment: DTM, when: {e1: "17"}, fields: {arrival_date: {at: e1.c2, type: date, format_at: e1.c3, required: true}}}
  - {use: delivery_date}
  - {use: dates}
  - {use: order}
  - {use: references}
  - {use: party, name: buyer, when: {e1: BY}}
  - {use: party, name: seller, when: {e1: SU}}
  - {use: party, name: ship_from, when: {e1: SF}}
  - {use: party, name: ship_to, when: {e1: DP}}
  - {use: parties}
  - {use: delivery_terms}
  - {use: transports}
  - name: levels
    section: true
    required: true
    repeat: true
    segments:
      - {segment: CPS, fields: {number: {at: e1, required: true, sequence: true}, parent: e2}}
      - {use: packages}
      - name: lines
        section: true
        repeat: true
        segments:
          - {use: item}
          - {use: product_ids}
          - {use: description}
          - {use: quantity, when: {e1: "12"}}
          - {use: quantities}
          - {use: dates}
          - {use: notes}
          - {use: order}
          - {use: references}
          - {use: locations}
          - {use: marks}
  - {use: line_count, section: true}
