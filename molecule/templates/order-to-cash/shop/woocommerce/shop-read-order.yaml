molecule: 2
process: shop-read-order
description: Read the order with this `id`, in the form that erp-save-order takes.
owner: you@example.com
trigger: {type: called}
steps:
  - {id: live, type: woocommerce.orders.list, connection: woocommerce, query: {include: "${id}"}, rows: one_or_null, output: {into: order}}
  - {id: trashed, type: woocommerce.orders.list, connection: woocommerce, when: order = null, query: {include: "${id}", status: trash}, rows: one, output: {into: order}}
  - {id: order, type: split, path: order}
  - {id: taken, type: filter, if: $is_taken($)}
  - id: refunds
    type: woocommerce.refunds.list
    connection: woocommerce
    when: $count(refunds) > 0
    query: {include: "${$join(refunds.$string(id), ',')}"}
    rows: all
    output: {into: refund_details}
  - id: neutral
    type: map
    to:
      id: id
      is_cancelled: $is_cancelled($)
      placed: date_created_gmt
      currency: currency
      total: $number(total)
      email: billing.email
      note: customer_note
      billing: $address(billing)
      shipping: 'shipping.address_1 ? $address(shipping) : $address(billing)'
      lines[]: $lines($, tax_lines, 1)
      payment: 'date_paid_gmt ? {"day": $substring(date_paid, 0, 10), "method": payment_method ?? "none"} : null'
      # The status `refunded` adds a refund without lines. If that is the only one, it returns all lines and their taxes.
      refunds[]: >-
        refund_details^(id).{"id": id, "day": $substring(date_created, 0, 10), "total": $number(amount),
        "lines": ($own := $lines($, $$.tax_lines, -1); $count($own) = 0 and $number(amount) = $$.total ? $lines($$, $$.tax_lines, 1) : $own)}
