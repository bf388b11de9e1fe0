# Segments and loops that any X12 schema can include with `use`.
currency:
  segment: CUR
  fields:
    currency_party: {at: e1, required: true, default: SE}
    currency: {at: e2, required: true, min_length: 3, max_length: 3}
references:
  segment: REF
  name: references
  repeat: true
  rules: [R0203]
  fields: {qualifier: {at: e1, required: true, max_length: 3}, value: e2, description: e3}
dates:
  segment: DTM
  name: dates
  repeat: true
  fields: {qualifier: {at: e1, required: true, max_length: 3}, date: {at: e2, type: date}, time: {at: e3, type: time}}
delivery_date: {segment: DTM, when: {e1: "002"}, fields: {delivery_date: {at: e2, type: date}}}
shipped_date: {segment: DTM, when: {e1: "011"}, fields: {shipped_date: {at: e2, type: date}}}
department: {segment: REF, when: {e1: DP}, fields: {department: e2}}
vendor_number: {segment: REF, when: {e1: IA}, fields: {vendor_number: e2}}
bill_of_lading: {segment: REF, when: {e1: BM}, fields: {bill_of_lading: e2}}
contacts:
  segment: PER
  name: contacts
  repeat: true
  pairs: e3
  fields:
    role: {at: e1, required: true, default: IC}
    name: {at: e2, max_length: 60}
    phone: {qualifier: TE}
    fax: {qualifier: FX}
    email: {qualifier: EM}
freight: {segment: FOB, name: freight, fields: {payment: {at: e1, required: true}, location_type: e2, location: e3}}
terms:
  segment: ITD
  name: terms
  fields:
    type: e1
    basis: e2
    discount_percent: {at: e3, type: decimal}
    discount_date: {at: e4, type: date}
    discount_days: {at: e5, type: integer}
    due_date: {at: e6, type: date}
    net_days: {at: e7, type: integer}
    discount_amount: {at: e8, decimals: 2}
    description: e12
carrier:
  segment: TD5
  name: carrier
  fields: {stage: e1, id_type: {at: e2, default: "2", with: id}, id: e3, method: e4, name: e5}
taxes:
  segment: TXI
  name: taxes
  repeat: true
  fields: {type: {at: e1, required: true, default: TX}, amount: {at: e2, type: decimal}, percent: {at: e3, type: decimal}}
charge:
  segment: SAC
  fields:
    kind: {at: e1, required: true, description: A for an allowance or C for a charge}
    code: e2
    amount: {at: e5, decimals: 2}
    percent_basis: e6
    percent: {at: e7, type: decimal}
    handling: e12
    description: e15
charges: {name: charges, repeat: true, segments: [{use: charge}, {use: currency}]}
taxed_charges: {name: charges, repeat: true, segments: [{use: charge}, {use: taxes}]}
amounts:
  segment: AMT
  name: amounts
  repeat: true
  fields: {qualifier: {at: e1, required: true}, amount: {at: e2, type: decimal, required: true}}
notes:
  name: notes
  repeat: true
  segments:
    - {segment: N9, fields: {qualifier: {at: e1, required: true, default: L1}, reference: e2, title: e3}}
    - {use: dates}
    - {segment: MSG, name: lines, repeat: true, fields: {text: {at: e1, required: true, max_length: 264}}}
party:
  segments:
    - segment: N1
      rules: [R0203, P0304]
      fields:
        role: {at: e1, required: true, max_length: 3}
        name: {at: e2, max_length: 60}
        id_type: {at: e3, default: "92", with: id, max_length: 2}
        id: {at: e4, max_length: 80}
    - {segment: N2, fields: {name_2: {at: e1, max_length: 60}, name_3: {at: e2, max_length: 60}}}
    - {segment: N3, fields: {street: {at: e1, required: true, max_length: 55}, street_2: {at: e2, max_length: 55}}}
    - segment: N4
      fields:
        city: {at: e1, max_length: 30}
        state: {at: e2, max_length: 2}
        postal_code: {at: e3, max_length: 15}
        country: {at: e4, max_length: 3}
    - {use: references}
    - {use: contacts}
parties: {use: party, name: parties, repeat: true}
description: {segment: PID, when: {e1: F}, fields: {description: {at: e5, max_length: 80}}}
pack: {segment: PO4, name: pack, fields: {count: {at: e1, type: integer}, size: {at: e2, type: decimal}, unit: e3}}
priced_item:
  pairs: e6
  rules: [C0302]
  fields:
    line: {at: e1, sequence: true, max_length: 20}
    quantity: {at: e2, type: decimal, max_length: 15}
    unit: {at: e3, min_length: 2, max_length: 2}
    price: {at: e4, type: decimal, max_length: 17}
    price_basis: e5
    <<: &product_ids
      vendor_part: {qualifier: VP, max_length: 48}
      vendor_item: {qualifier: VN, max_length: 48}
      buyer_part: {qualifier: BP, max_length: 48}
      buyer_item: {qualifier: IN, max_length: 48}
      sku: {qualifier: SK, max_length: 48}
      upc: {qualifier: UP, max_length: 48}
      ean: {qualifier: EN, max_length: 48}
      gtin: {qualifier: UK, max_length: 48}
item:
  segment: LIN
  pairs: e2
  fields: {line: {at: e1, max_length: 20}, <<: *product_ids}
schedules:
  name: schedules
  repeat: true
  segments:
    - segment: SCH
      fields:
        quantity: {at: e1, type: decimal, required: true}
        unit: {at: e2, required: true}
        date_type: {at: e5, default: "002", with: date}
        date: {at: e6, type: date}
    - {use: references}
sublines:
  name: sublines
  repeat: true
  segments:
    - segment: SLN
      pairs: e9
      fields:
        line: {at: e1, required: true, sequence: true}
        relation: {at: e3, required: true, default: I}
        quantity: {at: e4, type: decimal}
        unit: e5
        price: {at: e6, type: decimal}
        <<: *product_ids
    - {use: description}
    - {use: dates}
    - {use: pack}
    - {use: charges}
order_summary:
  section: true
  segments:
    - {segment: CTT, fields: {line_count: {at: e1, count: PO1}, quantity_hash: {at: e2, type: decimal}}}
    - {segment: AMT, when: {e1: TT}, fields: {total: {at: e2, type: decimal}}}
