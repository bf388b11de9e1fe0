tables:
  taxes:
    description: A rate's country, state, name and priority in capitals, without the empty parts, and then its percentage.
    example: DE-VAT-1 19%
    list:
      - {id: read, type: woocommerce.taxes.list, connection: woocommerce}
      - id: entry
        type: map
        to:
          # The code is the one in an order's tax lines. WooCommerce capitalizes only ASCII letters.
          value: >-
            $replace($join([country, state, name ?: "TAX", $string(priority)][$ != null and $ != "0"], "-"),
            /[a-z]+/, function($found) { $uppercase($found.match) }) & " " & $format_decimal(rate, "0.####") & "%"
          label: class
          percent: $number(rate)
  payment-methods:
    description: A payment method's ID, or `none` for a paid order without a method.
    example: bacs
    list:
      - {id: read, type: woocommerce.payment_methods.list, connection: woocommerce, rows: all, output: {into: methods}}
      - id: entry
        type: split
        path: '[methods[enabled].{"value": id, "label": title}, {"value": "none", "label": "Paid without a method"}]'
