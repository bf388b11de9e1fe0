molecule: 2
process: publish-products
description: Give the shop the ERP's products, prices and stock.
owner: you@example.com
trigger: {type: schedule, every: 5m}
options: {overlap: skip}
steps:
  - {id: products, type: call, process: erp-list-products}
  - id: compare
    type: join
    source: [{id: offers, type: call, process: shop-list-products}]
    by: sku
    rows: one
    missing: keep
    set: {offer: $}
  - id: differing
    type: filter
    if: offer = null or offer.price != price or (stock != null and offer.stock != stock)
  - id: each
    type: foreach
    batch: never
    steps: [{id: save, type: call, process: shop-save-product}]
