molecule: 2
process: erp-save-order
description: Make the sales order and its accounts match an order of the shop. Output its `id`, and whether it `is_shipped`.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: documents, type: call, process: netsuite-read-order}
  - {id: needed, type: filter, if: sale != null or payment != null or $not(is_cancelled)}
  - {id: currency, type: netsuite.query, connection: netsuite, statement: "SELECT id FROM currency WHERE symbol = ? ORDER BY id", values: ["${currency}"], rows: one, output: {into: money}}
  - {id: identify, type: map, merge: true, to: {match: 'email ? {"email": $lowercase(email)} : {"externalId": "SHOP-GUEST"}'}}
  - {id: find-customer, type: netsuite.customers.find, connection: netsuite, when: sale = null, match: "${match}", rows: one_or_null, output: {into: known}}
  - id: add-customer
    type: netsuite.customers.save
    connection: netsuite
    when: sale = null and known = null
    match: ${match}
    values:
      # NetSuite makes a customer's ID from its name, and refuses a second customer with that ID.
      companyName: "${email ? $substring($trim((billing.company ?? billing.name) & ' (' & $lowercase(email) & ')'), 0, 83) : 'Guest of the shop'}"
      subsidiary: {id: "${$environment.values.netsuite_subsidiary}"}
      currency: {id: "${money.id}"}
    output: {into: known}
  - {id: customer, type: map, merge: true, to: {customer: sale.entity.id ?? known.id}}
  - {id: sale, type: call, process: netsuite-save-sale}
  - id: accounts
    type: decision
    if: payment != null
    then:
      - id: state
        type: map
        merge: true
        to:
          account: $table("payment-methods", payment.method, "erp_journal")
          paid: deposit.id ?? documents[externalid = $$.ref & "-PAID"].id ?? null
      - id: closed
        type: raise
        when: paid = null and total > 0 and $not(booked.has_invoice)
        code: BOOK_BY_HAND
        message: "${ref} was paid after ${sale.tranId} was closed; reopen it in NetSuite, and then repair this order"
      - id: pay-invoices
        type: netsuite.customer_payments.save
        connection: netsuite
        when: paid = null and total > 0
        match: {externalId: "${ref}-PAID"}
        values:
          customer: {id: "${customer}"}
          currency: {id: "${money.id}"}
          account: {id: "${account}"}
          undepFunds: false
          tranDate: ${payment.day}
          payment: ${payment.amount ?? total}
          apply: {items: '${[invoices.{"doc": {"id": id}, "line": 0, "apply": true}]}'}
      - id: refunds
        type: branch
        paths:
          unpaid:
            - id: refund
              type: split
              path: >-
                [refunds.($ref := $$.ref & "-R" & id; $not($ref & "-PAID" in [$$.documents.externalid]) ? $merge([$, {"ref": $ref,
                "memo": $$.documents[externalid = $ref].id ?? null, "deposit": $$.is_cancelled and $not($$.booked.has_invoice) ? $$.paid : null,
                "customer": $$.customer, "currency": $$.money.id, "account": $$.account, "addresses": $$.addresses}]))]
            - {id: book, type: call, process: netsuite-save-refund}
  - {id: result, type: map, to: {id: id, is_shipped: is_shipped}}
