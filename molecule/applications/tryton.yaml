protocol: http
title: Tryton
application:
  summary: Parties, addresses, products, sales and invoices of a Tryton ERP.
  search_terms: [erp, accounting, customers, orders, invoices]
  maturity: real
  tested_with: Tryton 8.2
  setup:
    - 'Request a key with a POST to `ADDRESS/DATABASE/r/user/application/`, whose JSON body is `{"user": "LOGIN", "application": "rest"}`.'
    - Sign in as that user, and validate the key under Preferences, Applications.
  notes:
    - The server needs Tryton's REST API, the module `company`, and the module of each record type that you use, such as `sale`.
    - Tryton returns only the fields that a request names with `f`. For further fields, override a record type's `list`, `item` and `create`.
    - Decimals are read as strings such as `"12.50"`, and dates as `"2026-03-01"`. A reference is the other record's ID.
    - Tryton takes a decimal only as a string. A step converts the fields that are declared as `decimal` here, and at any depth each value that its source types as a decimal, such as a CSV column of the kind `decimal`. Convert any other number yourself, as in `$string(price)` for a line's price from JSON.
    - Tryton's forms fill in values that its API does not, such as an invoice's account or a line's price.
    - A line's `product` is an ID from `products`, which are Tryton's variants. The IDs of `product_templates` are other numbers from the same range, so Tryton would accept one and store the wrong product.
    - 'To create a product, create its template with one variant, as in `product_templates.create` with `values: {code: TEA, name: Tea, default_uom: 1, salable: true, sale_uom: 1, list_price: "1.50", products: [[create, [{}]]]}`. Without `products`, the template has no variant. Get the ID for a line from `products.find`, and add further variants with `products.create`.'
    - Sales and invoices are created as drafts. Confirming and posting them is not included.
    - 'To create a record together with its lines, wrap the lines in the action `create`, as in `values: {company: 1, party: 2, lines: [[create, [{description: Tea, quantity: 2, unit_price: "1.50"}]]]}`. For lines from a document, write `lines: [[create, "${lines}"]]`. Tryton answers a plain list such as `lines: [{description: Tea}]` with HTTP 500, which leaves the step in doubt.'
    - "To fetch the lines of a sale into a field, use `sale_lines.find` with `rows: all` and `output: {into: lines}`. A sale without lines gets an empty list."
    - The filter `d` is a Tryton domain, and `o` is an order. Both are JSON in base64.
    - Lists include inactive records.
    - A `find` distinguishes upper and lower case, so `c1` does not find the code `C1`.
    - "Tryton refuses to change the other fields of an inactive party, address, product or template. A sync can reactivate and change a record at once, but an `update` step must send `active: true` alone first."
    - "A create with `active: false` takes two requests, and the record is active between them. If the step has a `verify`, check `active` there too."
    - "`write_date` is the creation time if a record was never edited, so a list step can use `cursor: write_date`."
    - "The totals of sales and invoices, and a party's `email` and `phone`, can change without `write_date`. A sync or a `cursor` list that uses one reads and compares all records in each run, and `since` is refused."
    - Each connection works for one company. If its test fails with 404, check the company's ID.
  sources:
    sign-in, paging and filters: https://pypi.org/project/trytond/
    records: https://pypi.org/project/trytond-sale/
connection:
  ask:
    address: {title: Address, description: The address of the Tryton server., example: "https://erp.example.com"}
    database: {title: Database, description: The name of the database., example: erp}
    company:
      title: Company ID
      description: The ID of one of the user's companies. Prices and defaults are those of this company.
      example: "1"
      pattern: "[1-9][0-9]*"
  credentials:
    key: {title: Application key, description: A validated key for the application `rest`.}
  options:
    auth: {type: bearer}
    # Without a company, a product's price reads as null.
    headers: {X-Tryton-Context: {base64: '{"active_test":false,"company":{company}}'}}
    # This is [["id","ASC"]] in base64.
    query: {o: "W1siaWQiLCJBU0MiXV0="}
    test: /company.company/{company}
  environment: {base_url: "{address}/{database}/rest/model", credential: "{key}"}
defaults:
  check_id: false
  # Tryton would read the JSON number 19.99 as 19.98999…, and refuse it.
  decimals: string
  by: offset
  parameter: p
  delete: true
  # Tryton sends a decimal, a date or a time as an object. These expressions turn it into a string.
  # A product shows fields of its template, so its change time is the later of the two.
  items: >-
    [$.$merge($each($merge([$, {"template": template.id, "write_date":
      [create_date, write_date, template.write_date][__class__]^(year, month, day, hour, minute, second, microsecond)[-1]}]),
      function($value, $name) {{$name:
      $value.__class__ = "Decimal" ? $value.decimal
      : $value.__class__ = "date" ? $value.year & "-" & $pad($string($value.month), -2, "0") & "-" & $pad($string($value.day), -2, "0")
      : $value.__class__ = "datetime" ? $value.year & "-" & $pad($string($value.month), -2, "0") & "-" & $pad($string($value.day), -2, "0")
      & "T" & $join([$value.hour, $value.minute, $value.second].$pad($string($), -2, "0"), ":") & "." & $pad($string($value.microsecond), -6, "0") & "Z"
      : $value}}))]
  get:
    missing_if: status = 404
    result: >-
      $merge($each($merge([$, {"template": template.id, "write_date":
        [create_date, write_date, template.write_date][__class__]^(year, month, day, hour, minute, second, microsecond)[-1]}]),
        function($value, $name) {{$name:
        $value.__class__ = "Decimal" ? $value.decimal
        : $value.__class__ = "date" ? $value.year & "-" & $pad($string($value.month), -2, "0") & "-" & $pad($string($value.day), -2, "0")
        : $value.__class__ = "datetime" ? $value.year & "-" & $pad($string($value.month), -2, "0") & "-" & $pad($string($value.day), -2, "0")
        & "T" & $join([$value.hour, $value.minute, $value.second].$pad($string($), -2, "0"), ":") & "." & $pad($string($value.microsecond), -6, "0") & "Z"
        : $value}}))
  create:
    result: >-
      $merge($each($merge([$, {"template": template.id, "write_date":
        [create_date, write_date, template.write_date][__class__]^(year, month, day, hour, minute, second, microsecond)[-1]}]),
        function($value, $name) {{$name:
        $value.__class__ = "Decimal" ? $value.decimal
        : $value.__class__ = "date" ? $value.year & "-" & $pad($string($value.month), -2, "0") & "-" & $pad($string($value.day), -2, "0")
        : $value.__class__ = "datetime" ? $value.year & "-" & $pad($string($value.month), -2, "0") & "-" & $pad($string($value.day), -2, "0")
        & "T" & $join([$value.hour, $value.minute, $value.second].$pad($string($), -2, "0"), ":") & "." & $pad($string($value.microsecond), -6, "0") & "Z"
        : $value}}))
  update:
    method: PUT
    send: changes
    result: >-
      $merge($each($merge([$, {"template": template.id, "write_date":
        [create_date, write_date, template.write_date][__class__]^(year, month, day, hour, minute, second, microsecond)[-1]}]),
        function($value, $name) {{$name:
        $value.__class__ = "Decimal" ? $value.decimal
        : $value.__class__ = "date" ? $value.year & "-" & $pad($string($value.month), -2, "0") & "-" & $pad($string($value.day), -2, "0")
        : $value.__class__ = "datetime" ? $value.year & "-" & $pad($string($value.month), -2, "0") & "-" & $pad($string($value.day), -2, "0")
        & "T" & $join([$value.hour, $value.minute, $value.second].$pad($string($), -2, "0"), ":") & "." & $pad($string($value.microsecond), -6, "0") & "Z"
        : $value}}))
  # A record that was never edited has no write_date.
  changes:
    query:
      d: '${$base64encode($string(["OR", ["write_date", ">=", $substring(since, 0, 19)], ["create_date", ">=", $substring(since, 0, 19)]]))}'
  changed: write_date
  find:
    query:
      # $base64encode takes one character for each byte, so each UTF-8 byte becomes a character first.
      d: >-
        ${$base64encode($decodeUrlComponent($replace(
        $encodeUrlComponent("[" & $join($each(match, function($value, $name) {$string([$name, "=", $value])}), ",") & "]"),
        /%([89A-F])/, function($byte) {
        $byte.groups[0] < "C" ? "%C2" & $byte.match : "%C3%" & $lookup({"C": "8", "D": "9", "E": "A", "F": "B"}, $byte.groups[0])})))}
  # `d` is a domain, as JSON in base64.
  filters: [d, o]
  # An update can add lines to a record, so repeating it is not safe.
  effects: {update: once}
records:
  parties:
    title: Parties
    untracked: [email, phone]
    list: /party.party?s=100&f=code&f=name&f=active&f=email&f=phone&f=create_date&f=write_date
    item: /party.party/${id}?f=code&f=name&f=active&f=email&f=phone&f=create_date&f=write_date
    find: {fields: [code, name]}
    create: {path: "/party.party?f=code&f=name&f=active&f=email&f=phone&f=create_date&f=write_date"}
    locked_by: {active: false}
    fields:
      id: {type: integer, read_only: true}
      create_date: {type: timestamptz, read_only: true}
      write_date: {type: timestamptz, read_only: true}
      code: string
      name: string
      active: boolean
      email: {type: string, read_only: true}
      phone: {type: string, read_only: true}
  addresses:
    title: Addresses
    list: /party.address?s=100&f=party&f=street&f=postal_code&f=city&f=country&f=active&f=create_date&f=write_date
    item: /party.address/${id}?f=party&f=street&f=postal_code&f=city&f=country&f=active&f=create_date&f=write_date
    find: {fields: [party, street, postal_code, city]}
    create: {path: "/party.address?f=party&f=street&f=postal_code&f=city&f=country&f=active&f=create_date&f=write_date"}
    locked_by: {active: false}
    fields:
      id: {type: integer, read_only: true}
      create_date: {type: timestamptz, read_only: true}
      write_date: {type: timestamptz, read_only: true}
      party: {type: integer, required: true}
      street: string
      postal_code: string
      city: string
      country: integer
      active: boolean
  products:
    title: Products
    summary: The variants, to which the lines of sales and invoices refer. Change their read-only fields in `product_templates`.
    list: /product.product?s=100&f=code&f=suffix_code&f=template.write_date&f=name&f=description&f=type&f=default_uom&f=salable&f=sale_uom&f=list_price&f=list_price_used&f=active&f=create_date&f=write_date
    item: /product.product/${id}?f=code&f=suffix_code&f=template.write_date&f=name&f=description&f=type&f=default_uom&f=salable&f=sale_uom&f=list_price&f=list_price_used&f=active&f=create_date&f=write_date
    changes:
      query:
        d: >-
          ${($time := $substring(since, 0, 19);
          $base64encode($string(["OR", ["write_date", ">=", $time], ["create_date", ">=", $time], ["template.write_date", ">=", $time]])))}
    find: {fields: [code, suffix_code, name, template]}
    create: {path: "/product.product?f=code&f=suffix_code&f=template.write_date&f=name&f=description&f=type&f=default_uom&f=salable&f=sale_uom&f=list_price&f=list_price_used&f=active&f=create_date&f=write_date"}
    locked_by: {active: false}
    fields:
      id: {type: integer, read_only: true, description: The value for a line's `product`.}
      create_date: {type: timestamptz, read_only: true}
      write_date: {type: timestamptz, read_only: true, description: The last change of the product or of its template.}
      template: {type: integer, required: true, description: An ID from `product_templates`. It cannot be changed.}
      code: {type: string, read_only: true, description: The template's `code` followed by `suffix_code`.}
      suffix_code: string
      name: {type: string, read_only: true}
      description: string
      type: {type: string, read_only: true}
      default_uom: {type: integer, read_only: true}
      salable: {type: boolean, read_only: true}
      sale_uom: {type: integer, read_only: true}
      list_price: {type: decimal, description: The variant's own price. It is null if the template's price applies.}
      list_price_used: {type: decimal, read_only: true, description: "The price that applies, which is the variant's or else the template's."}
      active: {type: boolean, description: It stays true if only the template is inactive.}
  product_templates:
    title: Product templates
    summary: The name, unit and price that the variants of a product share. A line cannot refer to a template.
    list: /product.template?s=100&f=code&f=name&f=type&f=default_uom&f=salable&f=sale_uom&f=list_price&f=active&f=create_date&f=write_date
    item: /product.template/${id}?f=code&f=name&f=type&f=default_uom&f=salable&f=sale_uom&f=list_price&f=active&f=create_date&f=write_date
    find: {fields: [code, name]}
    create: {path: "/product.template?f=code&f=name&f=type&f=default_uom&f=salable&f=sale_uom&f=list_price&f=active&f=create_date&f=write_date"}
    locked_by: {active: false}
    fields:
      id: {type: integer, read_only: true, description: "The value for a product's `template`. Never use it as a line's `product`."}
      create_date: {type: timestamptz, read_only: true}
      write_date: {type: timestamptz, read_only: true}
      code: string
      name: {type: string, required: true}
      type: string
      default_uom: {type: integer, required: true}
      salable: boolean
      sale_uom: {type: integer, description: A salable product needs this unit.}
      list_price: decimal
      active: boolean
  sales:
    title: Sales
    untracked: [untaxed_amount, tax_amount, total_amount]
    list: /sale.sale?s=100&f=number&f=reference&f=description&f=company&f=currency&f=party&f=sale_date&f=state&f=untaxed_amount&f=total_amount&f=create_date&f=write_date
    item: /sale.sale/${id}?f=number&f=reference&f=description&f=company&f=currency&f=party&f=sale_date&f=state&f=untaxed_amount&f=total_amount&f=create_date&f=write_date
    find: {fields: [number, reference, party]}
    create: {path: "/sale.sale?f=number&f=reference&f=description&f=company&f=currency&f=party&f=sale_date&f=state&f=untaxed_amount&f=total_amount&f=create_date&f=write_date"}
    fields:
      id: {type: integer, read_only: true}
      create_date: {type: timestamptz, read_only: true}
      write_date: {type: timestamptz, read_only: true}
      number: {type: string, read_only: true}
      reference: string
      description: string
      company: {type: integer, required: true, description: "The connection's company ID, not the ID of the company's party."}
      currency: integer
      party: {type: integer, required: true}
      sale_date: date
      state: {type: string, read_only: true}
      untaxed_amount: {type: decimal, read_only: true}
      total_amount: {type: decimal, read_only: true}
  sale_lines:
    title: Sale lines
    list: /sale.line?s=100&f=sale&f=product&f=description&f=quantity&f=unit&f=unit_price&f=amount&f=create_date&f=write_date
    item: /sale.line/${id}?f=sale&f=product&f=description&f=quantity&f=unit&f=unit_price&f=amount&f=create_date&f=write_date
    find: {fields: [sale, product, description]}
    create: {path: "/sale.line?f=sale&f=product&f=description&f=quantity&f=unit&f=unit_price&f=amount&f=create_date&f=write_date"}
    fields:
      id: {type: integer, read_only: true}
      create_date: {type: timestamptz, read_only: true}
      write_date: {type: timestamptz, read_only: true}
      sale: {type: integer, required: true}
      product: {type: integer, description: "An ID from `products`, not from `product_templates`."}
      description: string
      quantity: number
      unit: integer
      unit_price: decimal
      amount: {type: decimal, read_only: true}
  invoices:
    title: Invoices
    untracked: [untaxed_amount, tax_amount, total_amount, amount_to_pay]
    list: /account.invoice?s=100&f=number&f=type&f=reference&f=description&f=company&f=currency&f=party&f=invoice_address&f=account&f=journal&f=invoice_date&f=state&f=total_amount&f=amount_to_pay&f=create_date&f=write_date
    item: /account.invoice/${id}?f=number&f=type&f=reference&f=description&f=company&f=currency&f=party&f=invoice_address&f=account&f=journal&f=invoice_date&f=state&f=total_amount&f=amount_to_pay&f=create_date&f=write_date
    find: {fields: [number, reference, party]}
    create: {path: "/account.invoice?f=number&f=type&f=reference&f=description&f=company&f=currency&f=party&f=invoice_address&f=account&f=journal&f=invoice_date&f=state&f=total_amount&f=amount_to_pay&f=create_date&f=write_date"}
    fields:
      id: {type: integer, read_only: true}
      create_date: {type: timestamptz, read_only: true}
      write_date: {type: timestamptz, read_only: true}
      number: {type: string, read_only: true}
      type: string
      reference: string
      description: string
      company: {type: integer, required: true, description: "The connection's company ID, not the ID of the company's party."}
      currency: integer
      party: {type: integer, required: true}
      invoice_address: {type: integer, required: true, description: "An ID from `addresses`, not the party's."}
      account: {type: integer, required: true}
      journal: integer
      invoice_date: date
      state: {type: string, read_only: true}
      total_amount: {type: decimal, read_only: true}
      amount_to_pay: {type: decimal, read_only: true}
