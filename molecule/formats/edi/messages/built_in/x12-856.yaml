# A shipping notice. Pallets and packs are optional levels between an order and its items.
standard: x12
message: "856"
parts:
  packaging:
    segment: TD1
    name: packaging
    fields:
      type: e1
      count: {at: e2, type: integer}
      weight_type: e6
      weight: {at: e7, type: decimal}
      weight_unit: e8
  sscc: {segment: MAN, when: {e1: GM}, fields: {sscc: {at: e2, max_length: 48}}}
  marks: {segment: MAN, name: marks, repeat: true, fields: {qualifier: {at: e1, required: true}, value: e2}}
  order:
    segment: PRF
    fields: {order_number: {at: e1, required: true, max_length: 22}, release: e2, order_date: {at: e4, type: date}}
  quantity:
    segment: SN1
    fields:
      order_line: e1
      quantity: {at: e2, type: decimal, required: true, max_length: 10}
      unit: {at: e3, required: true, min_length: 2, max_length: 2}
      ordered_quantity: {at: e5, type: decimal}
      ordered_unit: e6
  items:
    name: items
    level: I
    repeat: true
    segments:
      - {use: item}
      - {use: quantity}
      - {use: order}
      - {use: pack}
      - {use: description}
      - {use: references}
      - {use: dates}
      - {name: packs, level: P, repeat: true, segments: [{use: pack}, {use: sscc}, {use: marks}]}
  packs:
    name: packs
    level: P
    repeat: true
    segments: [{use: pack}, {use: packaging}, {use: references}, {use: sscc}, {use: marks}, {use: items}]
  pallets:
    name: pallets
    level: T
    repeat: true
    segments: [{use: packaging}, {use: sscc}, {use: marks}, {use: packs}, {use: items}]
segments:
  - segment: BSN
    required: true
    fields:
      purpose: {at: e1, required: true, default: "00", max_length: 2}
      number: {at: e2, required: true, max_length: 30}
      date: {at: e3, type: date, required: true}
      time: {at: e4, type: time, required: true}
      structure: e5
  - {use: dates}
  - name: shipment
    level: S
    section: true
    required: true
    segments:
      - {use: packaging}
      - {use: carrier}
      - {use: bill_of_lading}
      - {segment: REF, when: {e1: CN}, fields: {tracking_number: e2}}
      - {use: references}
      - {use: shipped_date}
      - {use: dates}
      - {use: freight}
      - {use: party, name: ship_from, when: {e1: SF}}
      - {use: party, name: ship_to, when: {e1: ST}}
      - {use: parties}
      - name: orders
        level: O
        repeat: true
        segments:
          - {use: order}
          - {use: packaging}
          - {use: department}
          - {use: vendor_number}
          - {use: references}
          - {use: dates}
          - {use: parties}
          - {use: pallets}
          - {use: packs}
          - {use: items}
      - {use: pallets}
      - {use: packs}
      - {use: items}
  - segment: CTT
    section: true
    fields: {line_count: {at: e1, count: [HL, LIN]}, quantity_hash: {at: e2, type: decimal}}
