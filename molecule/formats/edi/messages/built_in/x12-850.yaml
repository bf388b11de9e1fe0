# A purchase order.
standard: x12
message: "850"
segments:
  - segment: BEG
    required: true
    fields:
      purpose: {at: e1, required: true, default: "00", max_length: 2, description: 00 for a new order or 01 to cancel one}
      type: {at: e2, required: true, default: SA, max_length: 2}
      number: {at: e3, required: true, max_length: 22}
      release: e4
      date: {at: e5, type: date, required: true}
      contract: e6
  - segment: CUR
    fields:
      currency_party: {at: e1, required: true, default: BY}
      currency: {at: e2, required: true, min_length: 3, max_length: 3}
  - {use: department}
  - {use: vendor_number}
  - {use: references}
  - {use: contacts}
  - {use: freight}
  - {use: charges}
  - {use: terms}
  - {use: delivery_date}
  - {segment: DTM, when: {e1: "010"}, fields: {ship_date: {at: e2, type: date}}}
  - {segment: DTM, when: {e1: "001"}, fields: {cancel_date: {at: e2, type: date}}}
  - {use: dates}
  - {use: carrier}
  - {use: notes}
  - {use: party, name: buyer, when: {e1: BY}}
  - {use: party, name: seller, when: {e1: SE}}
  - {use: party, name: ship_to, when: {e1: ST}}
  - {use: party, name: bill_to, when: {e1: BT}}
  - {use: parties}
  - name: lines
    section: true
    required: true
    repeat: true
    segments:
      - {use: priced_item, segment: PO1}
      - {use: description}
      - {use: pack}
      - {use: references}
      - {use: charges}
      - {use: delivery_date}
      - {use: dates}
      - {use: taxes}
      - {use: schedules}
      - {use: notes}
      - {use: parties}
      - {use: sublines}
      - {use: amounts}
  - {use: order_summary}
change: {lines.quantity: {required: true}}
