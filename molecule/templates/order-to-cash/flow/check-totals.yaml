molecule: 2
process: check-totals
description: Fail with the numbers of all recent orders whose totals differ between the shop and the ERP.
owner: you@example.com
trigger: {type: schedule, cron: "0 3 * * *", zone: UTC}
options: {overlap: skip}
steps:
  - {id: period, type: map, to: {since: '$add_days($now(), -(days ?? 60))', quiet_ms: (quiet_minutes ?? 10) * 60000}}
  - {id: keep, type: set, set: {before: $fromMillis($millis() - quiet_ms)}}
  - {id: shop, type: call, process: shop-list-totals}
  # An order that has just changed is still on its way.
  - {id: settled, type: filter, if: changed <= $properties.before}
  - {id: pages, type: combine, size: 100}
  - {id: page, type: map, to: {"orders[]": $, "ids[]": id}}
  - {id: erp, type: call, process: erp-read-totals, into: erp}
  # An ERP that invoices on delivery gives null for an amount that is not due yet.
  - id: differences
    type: split
    path: >-
      ($stored := erp.totals; [orders.($id := id; $erp := $stored[id = $id];
      {"number": number, "amounts": [["ordered", "invoiced"].{"name": $,
      "shop": $lookup($$.orders[id = $id], $), "erp": $erp ? $lookup($erp, $) : 0}[erp != null and shop != erp]]})[$count(amounts) > 0]])
  - id: line
    type: map
    to:
      text: >-
        "order " & number & ": " & $join(amounts.(name & " " & $format_decimal(shop, "0.00") & " in the shop and "
        & $format_decimal(erp, "0.00") & " in the ERP"), ", ")
  - {id: name, type: log, level: warning, message: "${text}"}
  - {id: all, type: combine}
  - {id: report, type: raise, code: TOTALS_DIFFER, message: "${$join(text, '; ')}"}
