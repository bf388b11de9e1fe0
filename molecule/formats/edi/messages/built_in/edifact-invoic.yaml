# An invoice, or a credit note if its type is 381.
standard: edifact
message: INVOIC
version: D:96A:UN
segments:
  - segment: BGM
    required: true
    fields:
      type: {at: e1.c1, default: "380"}
      number: {at: e2, required: true, max_length: 35}
      purpose: {at: e3, default: "9", description: 9 for a new document or 1 to cancel one}
  - {use: date}
  - {segment: DTM, when: {e1: "35"}, fields: {delivery_date: {at: e1.c2, type: date, format_at: e1.c3, required: true}}}
  - {use: dates}
  - {use: notes}
  - {use: order}
  - {use: references}
  - {use: party, name: buyer, when: {e1: BY}}
  - {use: party, name: seller, when: {e1: SU}}
  - {use: party, name: ship_to, when: {e1: DP}}
  - {use: party, name: bill_to, when: {e1: IV}}
  - {use: parties}
  - {use: taxes, name: tax_rates}
  - {segment: CUX, when: {e1: "2"}, fields: {currency: {at: e1.c2, max_length: 3}, currency_use: {at: e1.c3, default: "4"}}}
  - {use: terms}
  - {use: transports}
  - {use: delivery_terms}
  - {use: charges}
  - name: lines
    section: true
    repeat: true
    segments:
      - {use: item}
      - {use: product_ids}
      - {use: description}
      - {use: quantity, when: {e1: "47"}}
      - {use: quantities}
      - {use: dates}
      - {use: notes}
      - {use: line_amount}
      - {use: amounts}
      - {use: price}
      - {use: prices}
      - {use: order}
      - {use: references}
      - {use: packages}
      - {use: locations}
      - {use: taxes}
      - {use: parties}
      - {use: charges}
  - {use: summary}
  - {use: line_count}
  - {segment: MOA, when: {e1: "77"}, fields: {total: {at: e1.c2, type: decimal}}}
  - {segment: MOA, when: {e1: "79"}, fields: {lines_total: {at: e1.c2, type: decimal}}}
  - {segment: MOA, when: {e1: "125"}, fields: {taxable_total: {at: e1.c2, type: decimal}}}
  - {segment: MOA, when: {e1: "124"}, fields: {tax_total: {at: e1.c2, type: decimal}}}
  - {segment: MOA, when: {e1: "9"}, fields: {amount_due: {at: e1.c2, type: decimal}}}
  - {use: amounts}
  - {use: taxes}
  - {use: charges, name: total_charges}
