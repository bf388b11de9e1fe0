molecule: 2
process: erp-list-products
description: Output each active inventory item that has a base price, with the stock that no order needs.
owner: you@example.com
trigger: {type: called}
steps:
  - id: items
    type: netsuite.query
    connection: netsuite
    statement: >-
      SELECT i.id, i.itemid, i.displayname, p.unitprice, a.quantityavailable, NVL(m.id, i.id) AS family, m.itemid AS familyid, m.displayname AS familyname
      FROM item i JOIN pricing p ON p.item = i.id JOIN currency c ON c.id = p.currency
      LEFT JOIN item m ON m.id = i.parent AND m.matrixtype = 'PARENT'
      LEFT JOIN aggregateitemlocation a ON a.item = i.id AND a.location = ?
      WHERE i.itemtype = 'InvtPart' AND i.isinactive = 'F' AND NVL(i.matrixtype, 'NONE') <> 'PARENT'
      AND p.pricelevel = 1 AND p.priceqty = 1 AND c.symbol = ? ORDER BY i.id
    values: ["${$environment.values.netsuite_location}", "${$environment.values.netsuite_currency}"]
  - {id: families, type: aggregate, by: {id: family}, list: {variants: $}}
  - id: products
    type: split
    path: >-
      ($skus := [variants.itemid]; [variants.{"sku": itemid, "name": familyname ?? familyid ?? displayname ?? itemid,
      "price": $round($netsuite_number(unitprice), 4), "stock": $max([0, $floor($netsuite_number(quantityavailable ?? "0"))]),
      "family": familyid ? {"code": "ERP-" & family, "skus": $skus} : null, "options": familyid ? [{"name": "Variant", "option": itemid}] : []}])
