molecule: 2
process: business-central-prepare-lines
description: Output these `lines` in Business Central's form, and a `rounding` line without its price.
owner: you@example.com
trigger: {type: called}
steps:
  - id: codes
    type: map
    to:
      lines[]: >-
        ($separator := $environment.values.business_central_separator;
        [lines, {"kind": "rounding", "name": "Rounding", "quantity": 1, "net": 0, "taxes": []}].(
        $sku := $uppercase(kind = "product" ? $sku_of($) : "SHOP-" & kind); $parts := kind = "product" ? $split($sku, $separator) : [$sku];
        $groups := [$distinct(taxes.$table("taxes", $, "erp_tax"))];
        $merge([$, {"sku": $sku, "number": $parts[0], "variant": $substring($sku, $length($parts[0] & $separator)),
        "group": $require($count($groups) < 2 ? ($groups[0] ?? $environment.values.business_central_no_tax),
        "a line has only one tax group; give " & $join([taxes], " and ") & " the same one in tables/taxes.csv")}])))
  - id: look-up
    type: branch
    into: found
    paths:
      items:
        - {id: number, type: split, path: "[$distinct(lines.number)]"}
        - {id: item, type: business-central.items.find, connection: business-central, match: {number: "${$}"}, expand: [itemVariants]}
  - id: entries
    type: map
    to:
      all[]: >-
        lines.($line := $; $missing := "Business Central has no item " & sku & "; add it, and then repair this order";
        $item := $require($$.found.items[number = $line.number], $missing);
        {"lineType": "Item", "lineObjectNumber": number, "description": $substring(name, 0, 100), "taxCode": group,
        "itemVariantId": variant != "" ? $require($item.itemVariants[code = $line.variant].id, $missing) : "00000000-0000-0000-0000-000000000000",
        "quantity": quantity, "unitPrice": $round(net / quantity, 5), "discountPercent": 0})
  - {id: result, type: map, to: {"lines[]": "all#$at[$at < $count($$.all) - 1]", rounding: "all[-1]"}}
