molecule: 2
process: erp-list-products
description: Output each item and variant that is not blocked, with its price and the stock that no order needs.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: items, type: business-central.items.list, connection: business-central, filter: blocked eq false, expand: [itemVariants]}
  - {id: for-sale, type: filter, if: '$substring(number, 0, 5) != "SHOP-"'}
  - id: demand
    type: join
    source:
      - {id: orders, type: business-central.sales_orders.list, connection: business-central, expand: [salesOrderLines]}
      - {id: lines, type: split, path: '[salesOrderLines[lineType = "Item"].{"number": lineObjectNumber, "open": quantity - shippedQuantity}]'}
      - {id: by-item, type: aggregate, by: {number: number}, sum: {open: open}}
    by: number
    rows: one
    missing: keep
    set: {needed: open}
  # The API has neither the price nor the stock of a variant.
  - id: products
    type: split
    path: >-
      ($item := $; $prefix := number & $environment.values.business_central_separator;
      $common := {"name": displayName ?? number, "price": $round(unitPrice, 4), "stock": null, "family": null, "options": []};
      $count(itemVariants) = 0
      ? [$merge([$common, {"sku": number, "stock": type = "Inventory" ? $max([0, $floor(inventory - (needed ?? 0))]) : null}])]
      : [itemVariants.$merge([$common, {"sku": $prefix & code, "options": [{"name": "Variant", "option": description ?: code}],
      "family": {"code": "ERP-" & $item.number, "skus": [$item.itemVariants.($prefix & code)]}}])])
