molecule: 2
process: erp-save-order
description: Make the sales order and its accounts match an order of the shop. Output its `id`, and whether it `is_shipped`.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: documents, type: call, process: business-central-read-order}
  - {id: needed, type: filter, if: sale != null or booked.has_left or payment != null or $not(is_cancelled)}
  - id: identify
    type: map
    merge: true
    to:
      known: sale.customerId ?? shipments[0].customerId ?? null
      match: 'email ? {"email": $lowercase(email)} : {"displayName": "Guest of the shop"}'
  - {id: find-customer, type: business-central.customers.find, connection: business-central, match: "${known ? {'id': known} : match}", rows: one_or_null, output: {into: customer}}
  - id: add-customer
    type: business-central.customers.save
    connection: business-central
    when: customer = null
    match: ${match}
    values: >-
      ${$merge([{"currencyCode": currency}, email ? billing.{"displayName": company ?? name ?? $$.email, "phoneNumber": phone, "addressLine1": street,
      "addressLine2": street2, "city": city, "state": state, "postalCode": zip, "country": country}])}
    output: {into: customer}
  - id: same-currency
    type: raise
    when: customer.currencyCode != currency
    code: CURRENCY_DIFFERS
    message: "${ref} is in ${currency}, but customer ${customer.number} is not, and a payment takes the customer's currency; book the order by hand"
  - {id: sale, type: call, process: business-central-save-sale}
  - {id: accounts, type: call, process: business-central-save-accounts, when: payment != null}
  - {id: result, type: map, to: {id: id, is_shipped: is_shipped}}
