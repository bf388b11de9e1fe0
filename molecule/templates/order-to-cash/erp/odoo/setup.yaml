note: Odoo needs the Sales, Inventory and Invoicing apps.
tables:
  taxes:
    description: The name of a sales tax.
    example: VAT 19%
    list:
      - id: read
        type: odoo.taxes.list
        connection: odoo
        domain: [[active, "=", true], [type_tax_use, "=", sale]]
      - {id: entry, type: map, to: {value: name, percent: 'amount_type = "percent" ? amount : null'}}
  payment-methods:
    description: The code of the journal that receives the money.
    example: BNK1
    list:
      - id: read
        type: odoo.journals.list
        connection: odoo
        domain: [[active, "=", true], [type, in, [bank, cash, credit]]]
      - {id: entry, type: map, to: {value: code, label: name}}
