molecule: 2
process: erp-list-products
description: Output each product that is for sale and has a SKU, with its price and the stock that no order needs.
owner: you@example.com
trigger: {type: called}
steps:
  - id: products
    type: odoo.products.list
    connection: odoo
    fields: [default_code, name, lst_price, taxes_id, is_storable, qty_available, outgoing_qty, product_tmpl_id, product_template_attribute_value_ids]
    domain: [[active, "=", true], [sale_ok, "=", true], [default_code, "!=", false], "!", [default_code, =like, SHOP-%]]
  - {id: pages, type: combine, size: 1000}
  - {id: page, type: map, to: {"products[]": $}}
  - {id: taxes, type: odoo.taxes.list, connection: odoo, domain: [[type_tax_use, "=", sale]], rows: all, output: {into: taxes}}
  - id: net
    type: split
    path: 'products.($own := taxes_id; $merge([$, {"net": lst_price / $odoo_tax_factor($$.taxes[id in $own])}]))'
  - {id: families, type: aggregate, by: {id: product_tmpl_id}, list: {variants: $}}
  - id: options
    type: odoo.records.list
    connection: odoo
    when: $count(variants.product_template_attribute_value_ids) > 0
    model: product.template.attribute.value
    fields: [name, display_name]
    domain: '${[["product_tmpl_id", "=", id]]}'
    rows: all
    output: {into: options}
  - {id: variants, type: split, path: variants}
  - id: product
    type: map
    to:
      sku: default_code
      name: name
      price: $round(net, 4)
      stock: 'is_storable ? $max([0, $floor(qty_available - outgoing_qty)]) : null'
      family: '$parent.options ? {"code": "ERP-" & $parent.id, "skus": [$parent.variants.default_code]} : null'
      options[]: >-
        ($ids := product_template_attribute_value_ids;
        $parent.options[id in $ids].{"name": $substring(display_name, 0, $length(display_name) - $length(name) - 2), "option": name})
