# Segments and groups that any EDIFACT schema can include with `use`.
date: {segment: DTM, when: {e1: "137"}, required: true, fields: {date: {at: e1.c2, type: date, format_at: e1.c3, required: true}}}
delivery_date: {segment: DTM, when: {e1: "2"}, fields: {delivery_date: {at: e1.c2, type: date, format_at: e1.c3, required: true}}}
dates: {segment: DTM, name: dates, repeat: true, fields: {qualifier: {at: e1.c1, required: true}, value: e1.c2, format: e1.c3}}
notes:
  segment: FTX
  name: notes
  repeat: true
  fields:
    subject: {at: e1, required: true, default: AAI}
    text: e4.c1
    text_2: e4.c2
    text_3: e4.c3
    text_4: e4.c4
    text_5: e4.c5
    language: e5
references:
  name: references
  repeat: true
  segments:
    - {segment: RFF, fields: {qualifier: {at: e1.c1, required: true}, value: e1.c2, line: e1.c3}}
    - {segment: DTM, when: {e1: "171"}, fields: {date: {at: e1.c2, type: date, format_at: e1.c3, required: true}}}
order:
  segments:
    - {segment: RFF, when: {e1: "ON"}, fields: {order_number: {at: e1.c2, max_length: 70}, order_line: e1.c3}}
    - {segment: DTM, when: {e1: "171"}, fields: {order_date: {at: e1.c2, type: date, format_at: e1.c3, required: true}}}
party:
  segments:
    - segment: NAD
      fields:
        role: {at: e1, required: true, max_length: 3}
        id: {at: e2.c1, max_length: 35}
        id_type: {at: e2.c3, description: 9 for a GLN}
        name: {at: e4.c1, max_length: 70}
        name_2: e4.c2
        street: {at: e5.c1, max_length: 35}
        street_2: e5.c2
        city: {at: e6, max_length: 35}
        state: e7
        postal_code: e8
        country: {at: e9, max_length: 3}
    - {segment: FII, name: bank, fields: {role: {at: e1, required: true, default: RB}, account: e2.c1, holder: e2.c2, id: e3.c1}}
    - {segment: RFF, when: {e1: VA}, fields: {vat_number: e1.c2}}
    - {use: references}
    - name: contacts
      repeat: true
      segments:
        - {segment: CTA, fields: {role: {at: e1, default: IC}, id: e2.c1, name: e2.c2}}
        - {segment: COM, when: {e1.c2: TE}, fields: {phone: e1.c1}}
        - {segment: COM, when: {e1.c2: EM}, fields: {email: e1.c1}}
parties: {use: party, name: parties, repeat: true}
amounts:
  segment: MOA
  name: amounts
  repeat: true
  fields: {qualifier: {at: e1.c1, required: true}, amount: {at: e1.c2, type: decimal}, currency: e1.c3}
line_amount: {segment: MOA, when: {e1: "203"}, fields: {amount: {at: e1.c2, type: decimal}}}
quantity:
  segment: QTY
  fields: {quantity: {at: e1.c2, type: decimal, required: true, max_length: 15}, unit: {at: e1.c3, max_length: 8}}
quantities:
  segment: QTY
  name: quantities
  repeat: true
  fields: {qualifier: {at: e1.c1, required: true}, quantity: {at: e1.c2, type: decimal, required: true}, unit: e1.c3}
percentage: {segment: PCD, fields: {percent_type: {at: e1.c1, required: true, default: "3"}, percent: {at: e1.c2, type: decimal}}}
taxes:
  name: taxes
  repeat: true
  segments:
    - segment: TAX
      fields:
        function: {at: e1, required: true, default: "7"}
        type: e2.c1
        percent: {at: e5.c4, type: decimal}
        category: e6
    - {segment: MOA, when: {e1: "124"}, fields: {amount: {at: e1.c2, type: decimal}}}
    - {segment: MOA, when: {e1: "125"}, fields: {taxable_amount: {at: e1.c2, type: decimal}}}
    - {use: amounts}
charges:
  name: charges
  repeat: true
  segments:
    - segment: ALC
      fields: {kind: {at: e1, required: true, description: A for an allowance or C for a charge}, code: e5.c1, description: e5.c4}
    - {use: dates}
    - {use: quantities}
    - {use: percentage}
    - {use: amounts}
    - {use: taxes}
terms:
  name: terms
  repeat: true
  segments:
    - segment: PAT
      fields:
        type: {at: e1, required: true, default: "1"}
        basis: {at: e3.c1, default: "5", with: periods}
        relation: {at: e3.c2, default: "3", with: periods}
        period_unit: {at: e3.c3, default: D, with: periods}
        periods: {at: e3.c4, type: integer}
    - {segment: DTM, when: {e1: "13"}, fields: {due_date: {at: e1.c2, type: date, format_at: e1.c3, required: true}}}
    - {use: dates}
    - {use: percentage}
    - {use: amounts}
locations:
  name: locations
  repeat: true
  segments:
    - {segment: LOC, fields: {role: {at: e1, required: true}, id: e2.c1, id_type: e2.c3, name: e2.c4}}
    - {use: quantities}
    - {use: dates}
transports:
  name: transports
  repeat: true
  segments:
    - segment: TDT
      fields: {stage: {at: e1, required: true, default: "20"}, reference: e2, mode: e3.c1, carrier_id: e5.c1, carrier: e5.c4}
    - {use: locations}
delivery_terms:
  name: delivery_terms
  repeat: true
  segments: [{segment: TOD, fields: {function: e1, payment: e2, code: e3.c1}}, {use: locations}]
marks:
  name: marks
  repeat: true
  segments:
    - {segment: PCI, fields: {type: {at: e1, default: 33E}, text: e2.c1}}
    - {use: references}
    - {use: dates}
    - {use: quantities}
    - {segment: GIN, when: {e1: BJ}, fields: {sscc: e2.c1}}
    - {segment: GIN, when: {e1: BX}, fields: {batch: e2.c1}}
packages:
  name: packages
  repeat: true
  segments: [{segment: PAC, fields: {count: {at: e1, type: integer}, type: e3.c1}}, {use: quantities}, {use: marks}]
item:
  segment: LIN
  fields:
    line: {at: e1, sequence: true, max_length: 6}
    action: e2
    item: {at: e3.c1, max_length: 35}
    item_type: {at: e3.c2, description: "EN or SRV: a GTIN. SA or VP: the seller's number."}
product_ids:
  segment: PIA
  name: product_ids
  repeat: true
  fields: {function: {at: e1, required: true, default: "1"}, id: e2.c1, type: e2.c2}
description: {segment: IMD, when: {e1: F}, fields: {description: e3.c4, description_2: e3.c5}}
price:
  segment: PRI
  when: {e1: AAA}
  fields: {price: {at: e1.c2, type: decimal, max_length: 15}, price_per: {at: e1.c5, type: decimal}, price_unit: e1.c6}
prices:
  segment: PRI
  name: prices
  repeat: true
  fields: {qualifier: {at: e1.c1, required: true}, price: {at: e1.c2, type: decimal}, per: {at: e1.c5, type: decimal}, unit: e1.c6}
summary: {segment: UNS, when: {e1: S}, section: true, required: true}
line_count: {segment: CNT, when: {e1: "2"}, fields: {line_count: {at: e1.c2, count: LIN}}}
