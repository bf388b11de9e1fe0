molecule: 2
process: netsuite-read-order
description: Add the sales order and the other documents of the shop's order with this `id`.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: key, type: map, merge: true, to: {ref: '"SHOP-" & id'}}
  - id: own
    type: netsuite.query
    connection: netsuite
    statement: SELECT id, externalid, tranid, type, ABS(foreigntotal) AS amount FROM transaction WHERE externalid = ? OR externalid LIKE ? ORDER BY id
    values: ["${ref}", "${ref}-%"]
    rows: all
    output: {into: documents}
  - {id: sale, type: netsuite.sales_orders.get, connection: netsuite, when: "ref in [documents.externalid]", record_id: "${documents[externalid = $$.ref].id}", output: {into: sale}}
  - id: later
    type: netsuite.query
    connection: netsuite
    when: sale != null
    statement: >-
      SELECT DISTINCT t.id, t.type, BUILTIN.DF(t.status) AS state, t.foreigntotal AS amount
      FROM transaction t JOIN transactionline l ON l.transaction = t.id WHERE t.type IN ('CustInvc', 'ItemShip') AND l.createdfrom = ? ORDER BY t.id
    values: ["${sale.id}"]
    rows: all
    output: {into: later}
  - {id: invoices, type: map, merge: true, to: {"invoices[]": 'later[type = "CustInvc"]'}}
  - id: booked
    type: map
    merge: true
    to:
      booked: >-
        ($lines := [sale.item.items]; {"has_left": $sum([0, $lines.quantityFulfilled]) > 0, "has_invoice": $count(invoices) > 0,
        "is_closed": $count($lines) > 0 and $count($lines[$not(isClosed ?? false)]) = 0,
        "is_billed": $count($lines) > 0 and $count($lines[(quantityBilled ?? 0) < quantity]) = 0,
        "invoiced": $sum([0, invoices.$netsuite_number(amount)]) - $sum([0, documents[type = "CustCred"].$netsuite_number(amount)])})
      # Goods that are only picked or packed already count as fulfilled.
      is_shipped: >-
        ($goods := [sale.item.items[$substring(item.refName, 0, 5) != "SHOP-"]];
        $count($goods) > 0 and $count($goods[(quantityFulfilled ?? 0) < quantity]) = 0 and $count(later[type = "ItemShip" and $not($contains(state, "Shipped"))]) = 0)
