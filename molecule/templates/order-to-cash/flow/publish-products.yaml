molecule: 2
process: publish-products
description: Give the shop the ERP's products, prices and stock.
owner: you@example.com
trigger: {type: schedule, every: 5m}
options: {overlap: skip}
steps:
  - {id: products, type: call, process: erp-list-products}
  - {id: by-sku, type: aggregate, by: {sku: sku}, list: {products: $}}
  - id: compare
    type: join
    source: [{id: offers, type: call, process: shop-list-products}]
    by: sku
    rows: all
    missing: keep
    set: {"offers[]": $}
  - {id: pair, type: map, to: {product: '$merge([products[0], {"offer": offers[0], "is_unique": $count(products) = 1 and $count(offers) <= 1}])'}}
  - {id: product, type: split, path: product}
  - id: differing
    type: filter
    if: >-
      $not(offer.is_withdrawn ?? false) and ($not(is_unique) or offer = null
      or offer.price != $shop_price(price, offer) or (stock != null and offer.stock != stock))
  - id: each
    type: foreach
    batch: never
    steps:
      # Every run compares all products, so a refused one needs no repair.
      - id: attempt
        type: try
        body:
          - {id: unique, type: raise, when: $not(is_unique), code: SKU_REPEATED, message: several products of one application have this SKU}
          - {id: save, type: call, process: shop-save-product}
          - {id: saved, type: map, to: {refusal: "null"}}
        catch:
          - steps: [{id: refusal, type: map, to: {refusal: '"SKU \"" & sku & "\": " & $error.message'}}]
  - {id: refused, type: filter, if: refusal != null}
  - {id: name, type: log, level: warning, message: "${refusal}"}
  - {id: all, type: combine}
  - {id: report, type: raise, code: PRODUCTS_REFUSED, message: "${$join(refusal#$at[$at < 20], '; ')}"}
