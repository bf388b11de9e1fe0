molecule: 2
process: woocommerce-read-pricing
description: Output the tax `rates` that the shop's prices include, which are those of its own address, and their `decimals`.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: mode, type: http.request, connection: woocommerce, method: GET, path: /settings/tax/woocommerce_prices_include_tax, output: {into: included}}
  - {id: general, type: http.request, connection: woocommerce, method: GET, when: included.value = "yes", path: /settings/general, output: {into: general}}
  - {id: rates, type: woocommerce.taxes.list, connection: woocommerce, when: 'general[id = "woocommerce_calc_taxes"].value = "yes"', rows: all, output: {into: rates}}
  - id: pricing
    type: map
    to:
      decimals: $number(general[id = "woocommerce_price_num_decimals"].value)
      rates[]: >-
        ($home := $split(general[id = "woocommerce_default_country"].value, ":");
        rates[(country ?? $home[0]) = $home[0] and (state = null or state = $home[1]) and $count([postcodes, cities]) = 0])
