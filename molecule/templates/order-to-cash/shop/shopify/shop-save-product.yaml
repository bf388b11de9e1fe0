molecule: 2
process: shop-save-product
description: Write a variant's price and stock. A product that has no `offer` yet is created as a draft.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: location, type: call, process: shopify-find-location, into: location}
  - id: known
    type: decision
    if: offer != null
    then:
      - id: update
        type: shopify.variants.update
        connection: shopify
        when: offer.price != price or (stock != null and $not(offer.is_tracked))
        record_id: ${offer.id}
        values: '${$merge([{"price": price}, stock != null ? {"inventoryItem": {"tracked": true}}])}'
      - id: not-stocked
        type: raise
        when: stock != null and offer.available = null
        code: NOT_STOCKED
        message: "Shopify does not stock ${sku} at ${$environment.values.shopify_location}; add that location to the variant"
      - id: stock
        type: shopify.set_stock
        connection: shopify
        when: stock != null and offer.available != stock
        inventory_item: ${offer.inventoryItemId}
        location: ${location.id}
        available: ${stock}
    else:
      - id: new
        type: map
        merge: true
        to:
          handle: $join($match($lowercase(name & " " & (family.code ?? sku)), /[a-z0-9]+/).match, "-")
          variant: >-
            {"price": price, "inventoryItem": {"sku": sku, "tracked": stock != null},
            "optionValues": family ? [options.{"optionName": name, "name": option}] : [{"optionName": "Title", "name": "Default Title"}]}
      - {id: own-parent, type: shopify.products.find, connection: shopify, match: {handle: "${handle}"}, rows: one_or_null, output: {into: parent}}
      - id: taken
        type: raise
        when: parent != null and family = null
        code: HANDLE_TAKEN
        message: "Shopify's product ${handle} does not have the SKU ${sku}; give it that SKU, or another handle"
      # A product that was made in the shop is known only by its other variants.
      - id: search
        type: branch
        when: parent = null and family != null
        into: known
        paths:
          siblings:
            - {id: skus, type: split, path: family.skus}
            - {id: sibling, type: shopify.variants.find, connection: shopify, match: {inventoryItem.sku: "${$}"}, on_error: fail}
      - id: add-product
        type: shopify.set_product
        connection: shopify
        when: parent = null and known.siblings = null
        handle: ${handle}
        values:
          title: ${name}
          status: DRAFT
          productOptions: '${[variant.optionValues.{"name": optionName, "values": [{"name": name}]}]}'
          variants: '${[$merge([variant, stock != null ? {"inventoryQuantities": [{"locationId": location.id, "name": "available", "quantity": stock}]}])]}'
      - id: add-variant
        type: shopify.variants.create
        connection: shopify
        when: parent != null or known.siblings != null
        effect: idempotent  # Shopify refuses a second variant with the same options.
        values: >-
          ${$merge([variant, {"product": {"id": parent.id ?? known.siblings[0].product.id}},
          stock != null ? {"inventoryQuantities": [{"locationId": location.id, "availableQuantity": stock}]}])}
