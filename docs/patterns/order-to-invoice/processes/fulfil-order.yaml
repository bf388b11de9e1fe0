molecule: 2
process: fulfil-order
description: Enters an order in Tryton, and returns an 855 acknowledgement and an 810 invoice.
owner: sales@example.com
trigger: {type: manual}
options:
  track: {order: number}
  concurrency: {by: edi.partner}
steps:
  # Tryton takes a search condition as base64 in the parameter `d`, and field names in `f`.
  - id: customer
    type: http.request
    connection: erp
    path: /party.party
    query: {d: '${$base64encode($string([["code", "=", edi.partner]]))}', f: addresses}
    timeout: 30s
    output: {into: customers}
  - id: products
    type: http.request
    connection: erp
    path: /product.product
    query: {d: '${$base64encode($string([["code", "in", [lines.vendor_part]]]))}', f: [code, sale_uom]}
    timeout: 30s
    output: {into: products}
  - id: known
    type: validate
    rules:
      - {name: the customer is in the ERP, that: $count(customers) = 1}
      - {name: all products are in the ERP, that: $count(products) = $count($distinct(lines.vendor_part))}
      - {name: the order is for single units in dollars, that: '$not($exists(lines[unit != "EA"])) and (currency ?? "USD") = "USD"'}
    on_error: dead_letter
  - id: search
    type: set
    set:
      sale: $base64encode($string([["reference", "=", number], ["party", "=", customers[0].id]]))
  - id: create
    type: http.request
    connection: erp
    method: POST
    path: /sale.sale
    body:
      reference: ${number}
      party: ${customers[0].id}
      invoice_address: ${customers[0].addresses[0]}
      shipment_address: ${customers[0].addresses[0]}
      lines:
        - - create
          - >-
            ${[lines.($code := vendor_part; $product := $$.products[code = $code]; {"product": $product.id,
            "unit": $product.sale_uom, "quantity": quantity, "unit_price": $string(price), "note": line})]}
    timeout: 30s
    output: keep
    verify:
      steps: [{id: created, type: http.request, connection: erp, path: /sale.sale, query: {d: "${$properties.sale}"}, timeout: 30s}]
      done_if: $count(body) > 0
      not_done_if: $count(body) = 0
  - {id: find, type: http.request, connection: erp, path: /sale.sale, query: {d: "${$properties.sale}"}, timeout: 30s, output: {into: found}}
  - id: quote
    type: http.request
    connection: erp
    method: POST
    path: /sale.sale/${found[0].id}/quote
    body: {}
    timeout: 30s
    output: keep
    verify:
      steps: [{id: quoted, type: http.request, connection: erp, path: "/sale.sale/${found[0].id}", query: {f: state}, timeout: 30s}]
      done_if: body.state != "draft"
      not_done_if: body.state = "draft"
  - id: confirm
    type: http.request
    connection: erp
    method: POST
    path: /sale.sale/${found[0].id}/confirm
    body: {}
    timeout: 30s
    output: keep
    verify:
      steps: [{id: confirmed, type: http.request, connection: erp, path: "/sale.sale/${found[0].id}", query: {f: state}, timeout: 30s}]
      done_if: body.state != "quotation"
      not_done_if: body.state = "quotation"
  - id: process
    type: http.request
    connection: erp
    method: POST
    path: /sale.sale/${found[0].id}/process
    query: {f: [number, invoices]}
    body: {}
    effect: idempotent  # Tryton invoices only what it has not invoiced yet.
    timeout: 30s
    output: {into: sale}
  - id: acknowledge
    type: edi.send
    connection: buyer
    schema: x12-855
    content:
      order_number: ${number}
      order_date: ${date}
      seller_order: ${sale.number}
      lines: >-
        ${[lines.{"line": line, "quantity": quantity, "unit": unit, "price": price, "vendor_part": vendor_part,
        "responses": [{"quantity": quantity, "unit": unit}]}]}
    timeout: 60s
  - id: post
    type: http.request
    connection: erp
    method: POST
    path: /account.invoice/${sale.invoices[0]}/post
    body: {}
    timeout: 30s
    output: keep
    verify:
      steps: [{id: posted, type: http.request, connection: erp, path: "/account.invoice/${sale.invoices[0]}", query: {f: state}, timeout: 30s}]
      done_if: body.state != "draft"
      not_done_if: body.state = "draft"
  - id: read
    type: http.request
    connection: erp
    path: /account.invoice/${sale.invoices[0]}
    query:
      f: [number, invoice_date, total_amount, lines.note, lines.quantity, lines.unit_price, lines.product.code]
    timeout: 30s
    output: {into: invoice}
  - id: invoice
    type: edi.send
    connection: buyer
    schema: x12-810
    content:
      number: ${invoice.number}
      date: ${invoice.invoice_date.(year & "-" & $formatNumber(month, "00") & "-" & $formatNumber(day, "00"))}
      order_number: ${number}
      order_date: ${date}
      lines: >-
        ${[invoice.lines.{"line": note, "quantity": quantity, "unit": "EA", "price": unit_price.decimal,
        "vendor_part": product.code}]}
      total: ${invoice.total_amount.decimal}
    timeout: 60s
