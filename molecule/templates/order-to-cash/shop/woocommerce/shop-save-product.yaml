molecule: 2
process: shop-save-product
description: Write a product's price and stock. A product that has no `offer` yet is created as a draft.
owner: you@example.com
trigger: {type: called}
steps:
  # The shop's search ignores case and accents, so saving a new product could overwrite another.
  - id: similar
    type: branch
    when: offer = null
    into: similar
    paths:
      products: [{id: similar-product, type: woocommerce.products.find, connection: woocommerce, match: {sku: "${sku}"}}]
      variations: [{id: similar-variation, type: woocommerce.variations.find, connection: woocommerce, match: {sku: "${sku}"}}]
  - id: spelling
    type: raise
    when: $count([similar.*.sku][$ != null and $ != $$.sku]) > 0
    code: SKU_DIFFERS
    message: "the SKU ${sku} is spelled ${[similar.*.sku][$ != null][0]} in the shop; use one spelling in both applications"
  - {id: pricing, type: call, process: woocommerce-read-pricing, when: offer = null, into: pricing}
  - id: values
    type: map
    merge: true
    to:
      values: >-
        $merge([{"regular_price": $shop_price(price, offer ?? {"tax_factor": $tax_factor(pricing, null), "decimals": pricing.decimals})},
        stock != null ? {"manage_stock": true, "stock_quantity": stock}])
  - id: kind
    type: route
    paths:
      variation:
        if: offer.parent != null
        steps:
          - {id: update-variation, type: woocommerce.variations.save, connection: woocommerce, match: {sku: "${sku}"}, values: "${values}"}
      product:
        if: offer != null
        steps:
          - {id: update-product, type: woocommerce.products.save, connection: woocommerce, match: {sku: "${sku}"}, values: "${values}"}
      new-product:
        if: family = null
        steps:
          - id: add-product
            type: woocommerce.products.save
            connection: woocommerce
            match: {sku: "${sku}"}
            values: '${$merge([values, {"name": name, "status": "draft"}])}'
    default:
      - {id: own-parent, type: woocommerce.products.find, connection: woocommerce, match: {sku: "${family.code}"}, rows: one_or_null, output: {into: parent}}
      # A variable product that was made in the shop is known only by its other variations.
      - id: search
        type: branch
        when: parent = null
        into: known
        paths:
          siblings:
            - {id: skus, type: split, path: family.skus}
            - {id: sibling, type: woocommerce.variations.find, connection: woocommerce, match: {sku: "${$}"}}
      - id: add-parent
        type: woocommerce.products.save
        connection: woocommerce
        when: parent = null and known.siblings = null
        match: {sku: "${family.code}"}
        values: {name: "${name}", type: variable, status: draft}
        output: {into: parent}
      - {id: parent, type: woocommerce.products.get, connection: woocommerce, record_id: "${parent.id ?? known.siblings[0].parent_id}", output: {into: parent}}
      - id: add-options
        type: woocommerce.products.update
        connection: woocommerce
        record_id: "${parent.id}"
        effect: idempotent  # The list replaces the product's attributes.
        values:
          attributes: >-
            ${($own := options; $stored := parent.attributes; [
              $stored.($name := name; $merge([$, {"options": [$distinct([options, $own[name = $name].option])]}])),
              $own[$not(name in $stored.name)].{"name": name, "options": [option], "variation": true, "visible": true}])}
      - id: add-variation
        type: woocommerce.variations.save
        connection: woocommerce
        match: {sku: "${sku}"}
        values: >-
          ${($stored := parent.attributes; $merge([values, {"parent_id": parent.id,
          "regular_price": $shop_price(price, {"tax_factor": parent.tax_status != "none" ? $tax_factor(pricing, parent.tax_class), "decimals": pricing.decimals}),
          "attributes": [options.($name := name; $merge([$, {"id": $stored[name = $name].id ?: 0}]))]}]))}
