# An invoice.
standard: x12
message: "810"
segments:
  - segment: BIG
    required: true
    fields:
      date: {at: e1, type: date, required: true}
      number: {at: e2, required: true, max_length: 22}
      order_date: {at: e3, type: date}
      order_number: {at: e4, max_length: 22}
      release: e5
      type: {at: e7, max_length: 2, description: DI for an invoice or CR for a credit note}
      purpose: e8
  - {segment: NTE, name: remarks, repeat: true, fields: {subject: e1, text: {at: e2, required: true, max_length: 80}}}
  - {use: currency}
  - {use: department}
  - {use: vendor_number}
  - {segment: REF, when: {e1: VN}, fields: {seller_order: e2}}
  - {use: bill_of_lading}
  - {use: references}
  - {use: contacts}
  - {use: party, name: buyer, when: {e1: BY}}
  - {use: party, name: seller, when: {e1: SE}}
  - {use: party, name: remit_to, when: {e1: RE}}
  - {use: party, name: ship_to, when: {e1: ST}}
  - {use: party, name: bill_to, when: {e1: BT}}
  - {use: parties}
  - {use: terms}
  - {use: shipped_date}
  - {use: dates}
  - {use: freight}
  - {use: notes}
  - name: lines
    section: true
    repeat: true
    segments:
      - {use: priced_item, segment: IT1}
      - {use: taxes}
      - {use: description}
      - {use: pack}
      - {use: references}
      - {use: dates}
      - {use: taxed_charges}
      - {use: sublines}
      - {use: parties}
  - segment: TDS
    section: true
    required: true
    fields:
      total: {at: e1, decimals: 2, required: true, max_length: 15}
      discountable_total: {at: e2, decimals: 2}
      discounted_total: {at: e3, decimals: 2}
      discount: {at: e4, decimals: 2}
  - {use: taxes}
  - {segment: CAD, name: carrier, fields: {method: e1, id: e4, name: e5}}
  - {use: amounts}
  - {use: taxed_charges}
  - {segment: CTT, fields: {line_count: {at: e1, count: IT1}, quantity_hash: {at: e2, type: decimal}}}
