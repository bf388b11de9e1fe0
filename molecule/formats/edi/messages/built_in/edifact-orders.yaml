# A purchase order.
standard: edifact
message: ORDERS
version: D:96A:UN
segments:
  - segment: BGM
    required: true
    fields:
      type: {at: e1.c1, default: "220"}
      number: {at: e2, required: true, max_length: 35}
      purpose: {at: e3, default: "9", description: 9 for a new document or 1 to cancel one}
  - {use: date}
  - {use: delivery_date}
  - {use: dates}
  - {use: notes}
  - {use: references}
  - {use: party, name: buyer, when: {e1: BY}}
  - {use: party, name: seller, when: {e1: SU}}
  - {use: party, name: ship_to, when: {e1: DP}}
  - {use: party, name: bill_to, when: {e1: IV}}
  - {use: parties}
  - {use: taxes}
  - {segment: CUX, when: {e1: "2"}, fields: {currency: {at: e1.c2, max_length: 3}, currency_use: {at: e1.c3, default: "9"}}}
  - {use: terms}
  - {use: transports}
  - {use: delivery_terms}
  - {use: charges}
  - name: lines
    section: true
    required: true
    repeat: true
    segments:
      - {use: item}
      - {use: product_ids}
      - {use: description}
      - {use: quantity, when: {e1: "21"}, required: true}
      - {use: quantities}
      - {use: delivery_date}
      - {use: dates}
      - {use: line_amount}
      - {use: amounts}
      - {use: notes}
      - {use: price}
      - {use: prices}
      - {use: references}
      - {use: packages}
      - {use: locations}
      - {use: taxes}
      - {use: parties}
      - {use: charges}
      - name: schedules
        repeat: true
        segments:
          - {segment: SCC, fields: {status: {at: e1, required: true, default: "1"}}}
          - name: deliveries
            repeat: true
            segments: [{use: quantity, when: {e1: "21"}}, {use: delivery_date}, {use: dates}]
  - {use: summary}
  - {segment: MOA, when: {e1: "86"}, fields: {total: {at: e1.c2, type: decimal}}}
  - {use: amounts}
  - {use: line_count}
  - {use: charges, name: total_charges}
