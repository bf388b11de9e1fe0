molecule: 2
process: shop-list-products
description: Output each product and variation that has a SKU, with its price and stock.
owner: you@example.com
trigger: {type: called}
steps:
  - id: read
    type: branch
    into: all
    paths:
      products: [{id: products, type: woocommerce.products.list, connection: woocommerce}]
      variations: [{id: variations, type: woocommerce.variations.list, connection: woocommerce}]
      trash: [{id: trashed-products, type: woocommerce.products.list, connection: woocommerce, query: {status: trash}}]
      trashed_variations: [{id: trashed-variations, type: woocommerce.variations.list, connection: woocommerce, query: {status: trash}}]
  - {id: pricing, type: call, process: woocommerce-read-pricing, into: pricing}
  - id: each
    type: split
    path: >-
      ($classes := $merge([all.products[type = "variable"].{$string(id): tax_class}]);
      $live := [all.products, all.variations]; $skus := $live.sku;
      [$live, [all.trash, all.trashed_variations][$not(sku in $skus)]][sku != null].$merge([$, {"decimals": $$.pricing.decimals, "tax_factor":
      tax_status != "none" ? $tax_factor($$.pricing, tax_class = "parent" ? $lookup($classes, $string(parent_id)) : tax_class)}]))
  - id: offer
    type: map
    to:
      id: id
      sku: sku
      parent: 'parent_id ?: null'
      price: $number(regular_price)
      is_withdrawn: status = "trash"
      tax_factor: tax_factor
      decimals: decimals
      stock: 'manage_stock = true ? stock_quantity : null'
