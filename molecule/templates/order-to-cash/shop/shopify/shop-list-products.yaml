molecule: 2
process: shop-list-products
description: Output each variant that has a SKU, with its price and stock.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: variants, type: shopify.variants.list, connection: shopify}
  - {id: named, type: filter, if: '(inventoryItem.sku ?? "") != ""'}
  - {id: offer, type: map, to: {id: id, sku: inventoryItem.sku, price: $number(price), inventoryItemId: inventoryItem.id, is_tracked: inventoryItem.tracked}}
  - id: stock
    type: join
    source:
      - {id: location, type: call, process: shopify-find-location}
      - {id: levels, type: shopify.stock_levels.list, connection: shopify, location: "${id}"}
    by: inventoryItemId
    rows: one
    missing: keep
    set: {available: available}
  - {id: tracked, type: map, merge: true, to: {stock: 'is_tracked ? available : null'}}
