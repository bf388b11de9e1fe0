note: Create the service items SHOP-SHIPPING, SHOP-FEE, SHOP-REFUND and SHOP-ROUNDING. New customers need an API template with their posting groups. Your staff posts the orders and the payment journals.
values:
  business_central_no_tax: {title: Tax group without tax, description: The code of the tax group for lines that have no tax., example: NO VAT}
  business_central_separator: {title: Variant separator, description: The text between an item's number and a variant's code in a SKU. No item's number may contain it., default: /}
tables:
  taxes:
    description: The code of a tax group, which for VAT is a VAT product posting group. All rates of one line need the same group.
    example: STANDARD
    list:
      - {id: read, type: business-central.tax_groups.list, connection: business-central}
      - {id: entry, type: map, to: {value: code, label: displayName}}
  payment-methods:
    description: The code of a customer payment journal that has a balancing account and no number series.
    example: SHOP
    list:
      - {id: read, type: business-central.customer_payment_journals.list, connection: business-central}
      - {id: entry, type: map, to: {value: code, label: displayName}}
