molecule: 2
process: shopify-find-location
description: Output the location that gets the ERP's stock.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: locations, type: shopify.locations.list, connection: shopify, rows: all, output: {into: locations}}
  - id: named
    type: map
    to:
      id: >-
        ($name := $environment.values.shopify_location;
        $require(locations[name = $name and isActive][0].id, "Shopify has no active location " & $name & "; correct the value shopify_location"))
