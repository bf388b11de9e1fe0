molecule: 2
process: netsuite-prepare-lines
description: Output these `lines` in NetSuite's form, and the `rounding` item.
owner: you@example.com
trigger: {type: called}
steps:
  # SuiteTax derives a line's tax from its item, so each tax of a charge has its own item.
  - id: codes
    type: map
    to:
      lines[]: >-
        [lines, {"kind": "rounding", "name": "Rounding", "quantity": 1, "net": 0, "taxes": []}].$merge([$, {"sku": kind = "product" ? $sku_of($) : (
        $endings := [$distinct(taxes.$table("taxes", $, "erp_tax"))];
        $require($count($endings) < 2 ? $join(["SHOP", $uppercase(kind), $endings], "-"),
        "a line has only one item; give " & $join([taxes], " and ") & " the same ending in tables/taxes.csv"))}])
  - id: items
    type: netsuite.query
    connection: netsuite
    statement: SELECT id, itemid FROM item WHERE isinactive = 'F' AND itemid IN (${$join(lines.("?"), ", ")}) ORDER BY id
    values: ${[lines.sku]}
    rows: all
    output: {into: items}
  - id: entries
    type: map
    to:
      all[]: >-
        lines.($sku := sku; $ids := [$$.items[itemid = $sku].id];
        {"item": {"id": $require($count($ids) = 1 ? $ids[0], "NetSuite has " & $count($ids) & " active items " & sku & "; make it one, and then repair this order")},
        "description": name, "quantity": quantity, "rate": $round(net / quantity, 8), "amount": net})
  - {id: result, type: map, to: {"lines[]": "all#$at[$at < $count($$.all) - 1]", rounding: "all[-1].item"}}
