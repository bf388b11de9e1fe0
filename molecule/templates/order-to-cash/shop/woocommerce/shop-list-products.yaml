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
  - {id: each, type: split, path: "[all.products, all.variations][sku != null]"}
  - id: offer
    type: map
    to:
      id: id
      sku: sku
      parent: 'parent_id ?: null'
      price: $number(regular_price)
      stock: 'manage_stock = true ? stock_quantity : null'
