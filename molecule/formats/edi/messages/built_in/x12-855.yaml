# A seller's answer to a purchase order.
standard: x12
message: "855"
segments:
  - segment: BAK
    required: true
    fields:
      purpose: {at: e1, required: true, default: "00", max_length: 2}
      status: {at: e2, required: true, default: AD, max_length: 2, description: "AD: as ordered. AC: with changes. RJ: refused."}
      order_number: {at: e3, required: true, max_length: 22}
      order_date: {at: e4, type: date, required: true}
      release: e5
      contract: e7
      seller_order: e8
      date: {at: e9, type: date}
  - {use: currency}
  - {use: department}
  - {use: vendor_number}
  - {use: references}
  - {use: contacts}
  - {use: freight}
  - {use: charges}
  - {use: terms}
  - {use: delivery_date}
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
    repeat: true
    segments:
      - {use: priced_item, segment: PO1}
      - {use: description}
      - {use: pack}
      - {use: references}
      - {use: charges}
      - {use: delivery_date}
      - {use: dates}
      - name: responses
        repeat: true
        segments:
          - segment: ACK
            rules: [C0203]
            fields:
              status: {at: e1, required: true, default: IA, max_length: 2, description: "IA: accepted. IB: to follow. IR: refused."}
              quantity: {at: e2, type: decimal, max_length: 15}
              unit: {at: e3, min_length: 2, max_length: 2}
              date_type: {at: e4, default: "068", with: date}
              date: {at: e5, type: date}
          - {use: dates}
      - {use: amounts}
      - {use: taxes}
      - {use: schedules}
      - {use: notes}
      - {use: parties}
      - {use: sublines}
  - {use: order_summary}
