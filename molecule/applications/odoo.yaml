protocol: http
title: Odoo
application:
  summary: Contacts, products, stock, sales orders, deliveries, invoices, payments and any other model of Odoo 19 or later.
  search_terms: [erp, crm, accounting, openerp, partners]
  maturity: real
  tested_with: Odoo 19.0 Community
  setup:
    - Create a user for Molecule, with access to the records that it should move.
    - As that user, open Preferences, Account Security, and create an API key.
  notes:
    - The profile uses the JSON-2 API, which Odoo 19 introduced. Odoo's hosted plans include it only in the Custom plan.
    - An API key lasts at most three months. Store a new one before it expires.
    - Every field has the type that Odoo reports, including custom fields. An empty field is null, a reference is an ID, and a time has its offset.
    - A step reads only the fields in the parameter `fields`. A sync also reads each field that it maps.
    - Write lines as objects, as in `order_line:` with the item `{product_id, product_uom_qty}`. An object with an `id` changes that line, any other adds a line, and the remaining lines stay. Reads return the IDs of the lines, which have their own record types.
    - Stock and other values that Odoo computes for each read do not move `write_date`. A sync or a `cursor` list that uses one reads and compares all records in each run, and `since` is refused. For a large catalog, follow `stock` instead.
    - A line's `product_id` is an ID from `products`, which are Odoo's variants. If you send a template's ID and a variant has the same number, the line gets that variant.
    - A product's `name`, `type`, `list_price`, `description_sale` and `categ_id` are stored in its template. Writing one of them changes all variants of that template.
    - Lists include archived records. To narrow a list, set the parameter `domain`.
    - A create or an update outputs only the record's `id`.
    - "To change a state, use `call`: `action_confirm` or `action_cancel` for an order, `button_validate` for a delivery, and `action_post` for an invoice or a payment."
    - To pay a posted invoice or refund, use `prepare_payment` and then `register_payment`. A record that you create in `payments` leaves the invoice open, even if its `invoice_ids` names it.
    - A `price_unit` that you give a new order line stays when the quantity changes. If the order has a pricelist and discounts are enabled, Odoo resets the line's `discount`, so write that together with the quantity.
    - "`action_confirm` sets `date_order` to the current time. To keep a shop's order date, write it again afterwards."
    - An invoice counts for an order if its lines have `sale_line_ids`. A refund is an invoice with the `move_type` `out_refund`, whose `reversed_entry_id` names the original.
  sources:
    sign-in and requests: https://github.com/odoo/documentation/blob/0516a4dc6794bd75af0e7f6874dd2009a065e247/content/developer/reference/external_api.rst
    methods and results: https://github.com/odoo/odoo/blob/0e68c32f785d5b3506e57465b72649042c6e448e/addons/rpc/controllers/json2.py
    arguments, archived records and unknown fields: https://github.com/odoo/odoo/blob/00102973ff7ca60992173bf58f37d9ce73f2b80b/odoo/orm/models.py
    contacts: https://github.com/odoo/odoo/blob/00021842e4990247462ae36c0f23fc58b3cde3ab/odoo/addons/base/models/res_partner.py
    products: https://github.com/odoo/odoo/blob/0045ef29df75c9f72642770aaece94631d912e0d/addons/product/models/product_product.py
    product templates: https://github.com/odoo/odoo/blob/0062b70694d080d2b9c15db49fe45b262d724098/addons/product/models/product_template.py
    sales orders: https://github.com/odoo/odoo/blob/0009881bf15a2730faabb15a1bf5e36c0ca84fd7/addons/sale/models/sale_order.py
    invoices: https://github.com/odoo/odoo/blob/00059361d5cdeddf8a23c239b974986d16a640d9/addons/account/models/account_move.py
    order lines: https://github.com/odoo/odoo/blob/0056e0927f5c36db88a05229d217c5625529cce5/addons/sale/models/sale_order_line.py
    invoice lines: https://github.com/odoo/odoo/blob/00059361d5cdeddf8a23c239b974986d16a640d9/addons/account/models/account_move_line.py
connection:
  ask:
    address: {title: Address, description: The address of your Odoo server., example: "https://example.odoo.com", pattern: 'https?://[^/]+'}
    database: {title: Database, description: The name of the database. On odoo.com it is usually the first part of the address., example: example}
  credentials:
    key: {title: API key, description: A key from Account Security in the user's preferences.}
  options:
    auth: {type: bearer}
    headers: {X-Odoo-Database: "{database}"}
    test: {method: POST, path: /res.users/context_get, body: {}}
    # Odoo answers a wrong field or value with status 500, after it has rolled the transaction back.
    refused_if: >-
      name in ['builtins.ValueError', 'builtins.TypeError', 'builtins.KeyError', 'builtins.AttributeError',
      'builtins.IndexError', 'psycopg2.errors.DatatypeMismatch', 'psycopg2.errors.UndefinedFunction',
      'psycopg2.errors.InvalidTextRepresentation', 'psycopg2.errors.InvalidDatetimeFormat',
      'psycopg2.errors.DatetimeFieldOverflow', 'psycopg2.errors.NumericValueOutOfRange']
  environment: {base_url: "{address}/json/2", credential: "{key}"}
defaults:
  check_id: false
  filters: []
  by: offset
  empty: false
  changed: write_date
  # A change time is the start of its transaction, which may commit much later.
  overlap: 5m
  fields_in: fields
  describe:
    path: /${type}/fields_get
    body: {attributes: [type, store, related, relation]}
    types:
      boolean: boolean
      integer: integer
      float: decimal
      monetary: decimal
      char: {type: string, empty: false}
      text: {type: string, empty: false}
      html: {type: string, empty: false}
      selection: {type: string, empty: false}
      reference: {type: string, empty: false}
      binary: {type: any, empty: false}
      json: {type: any, empty: false}
      date: {type: date, empty: false}
      datetime: {type: timestamptz, utc_as: sql, empty: false}
      many2one: {type: integer, empty: false}
      many2one_reference: {type: integer, empty: false}
      one2many: {type: array, items: integer, empty: false}
      many2many: {type: array, items: integer, empty: false}
    # A variant's change time follows that of its template, which stores the fields named here.
    untracked_if: >-
      type = 'one2many' or (store = false and $not(related in ['product_tmpl_id.name', 'product_tmpl_id.type',
      'product_tmpl_id.list_price', 'product_tmpl_id.description_sale', 'product_tmpl_id.categ_id',
      'product_tmpl_id.sale_ok', 'product_tmpl_id.is_storable', 'product_tmpl_id.taxes_id', 'product_tmpl_id.uom_id']))
    lines: "type = 'one2many' ? relation"
    # Odoo replaces an order line's price when its quantity changes, unless the price differs from this field.
    new_line:
      - 0
      - 0
      - "${type = 'sale.order.line' and values.price_unit != null ? $merge([{'technical_price_unit': values.price_unit = 0 ? 1 : 0}, values]) : values}"
    changed_line: [1, "${id}", "${values}"]
  params:
    fields: {description: The fields to read.}
    domain: {description: "Conditions that the listed records meet, such as `[[is_company, '=', true]]`.", default: []}
  # With an empty `load`, a reference is an ID instead of a pair of an ID and a name.
  list:
    body: {domain: "${params.domain}", fields: "${params.fields}", order: id, limit: 500, load: "", context: {active_test: false}}
  changes:
    body:
      domain: '${$append(params.domain, [["write_date", ">=", $replace($substring(since, 0, 19), "T", " ")]])}'
      fields: "${params.fields}"
      order: id
      limit: 500
      load: ""
      context: {active_test: false}
  find:
    # Odoo never shortens a page, which saves the requests that would confirm the end of a search.
    more: $count($) >= 500
    body:
      domain: '${$reduce($keys(match), function($terms, $name) { $append($terms, [[$name, "=", $lookup(match, $name)]]) }, params.domain)}'
      fields: "${params.fields}"
      order: id
      limit: 500
      load: ""
      context: {active_test: false}
  get:
    body: {domain: [[id, "=", "${$number(id)}"]], fields: "${params.fields}", load: "", context: {active_test: false}}
  create:
    body: {vals_list: ["${values}"]}
    result: $[0]
  update:
    method: POST
    body: {ids: ["${$number(id)}"], vals: "${values}"}
  delete:
    method: POST
    body: {ids: ["${$number(id)}"]}
records:
  contacts:
    title: Contacts
    describe: {type: res.partner}
    list: {path: /res.partner/search_read}
    item: /res.partner/search_read
    # An email address names the same contact in any case.
    find:
      body:
        domain: >-
          ${$reduce($keys(match), function($terms, $name) { $append($terms,
          [[$name, $name = "email" and $type(match.email) = "string" ? "=ilike" : "=", $lookup(match, $name)]]) }, params.domain)}
    create: {path: /res.partner/create}
    update: {path: /res.partner/write}
    delete: {path: /res.partner/unlink}
    params:
      fields:
        default: [name, ref, email, phone, street, street2, zip, city, state_id, country_id, vat, parent_id, is_company,
          active, write_date]
    fields:
      id: {type: integer, read_only: true}
      name: string
      ref: string
      email: string
      phone: string
      street: string
      street2: string
      zip: string
      city: string
      state_id: {type: integer, refers_to: states, description: An ID from `states`.}
      country_id: {type: integer, refers_to: countries, description: An ID from `countries`.}
      vat: string
      parent_id: {type: integer, refers_to: contacts}
      type: {type: string, description: "`contact`, or `invoice` or `delivery` for a further address of `parent_id`."}
      is_company: boolean
      active: boolean
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  products:
    title: Products
    summary: The variants, to which the lines of orders and invoices refer. Creating a product also creates its template.
    describe: {type: product.product}
    list: {path: /product.product/search_read}
    item: /product.product/search_read
    create: {path: /product.product/create}
    update: {path: /product.product/write}
    delete: {path: /product.product/unlink}
    untracked: [qty_available, free_qty, virtual_available, incoming_qty, outgoing_qty, lst_price]
    params:
      fields:
        default: [name, default_code, barcode, type, list_price, lst_price, description_sale, categ_id, product_tmpl_id,
          active, write_date]
    fields:
      id: {type: integer, read_only: true, description: The value for a line's `product_id`.}
      name: {type: string, required: true}
      default_code: string
      barcode: string
      type: string
      list_price: {type: decimal, description: "The template's price, which all its variants share."}
      lst_price: {type: decimal, read_only: true, description: "The variant's price, including the surcharges of its attributes."}
      description_sale: string
      categ_id: integer
      product_tmpl_id: {type: integer, read_only: true, description: An ID from `product_templates`.}
      product_template_attribute_value_ids: {type: array, read_only: true, description: "The variant's size, color and so on, as IDs of the model `product.template.attribute.value`."}
      taxes_id: {type: array, refers_to: taxes, description: IDs from `taxes`. New lines get these taxes.}
      is_storable: {type: boolean, description: Whether Odoo counts the product's stock.}
      qty_available: {type: decimal, read_only: true, description: The quantity on hand.}
      free_qty: {type: decimal, read_only: true, description: The quantity on hand that no delivery has reserved.}
      active: boolean
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  product_templates:
    title: Product templates
    summary: The name, category and price that the variants of a product share.
    describe: {type: product.template}
    list: {path: /product.template/search_read}
    item: /product.template/search_read
    create: {path: /product.template/create}
    update: {path: /product.template/write}
    delete: {path: /product.template/unlink}
    untracked: [qty_available, virtual_available, incoming_qty, outgoing_qty]
    params:
      fields:
        default: [name, default_code, barcode, type, list_price, description_sale, categ_id, product_variant_id, active,
          write_date]
    fields:
      id: {type: integer, read_only: true, description: Never use this ID as a line's `product_id`.}
      name: {type: string, required: true}
      default_code: string
      barcode: string
      type: string
      list_price: decimal
      description_sale: string
      categ_id: integer
      product_variant_id: {type: integer, read_only: true, description: The first variant's ID in `products`.}
      product_variant_ids: {type: array, read_only: true, description: IDs from `products`.}
      attribute_line_ids: {type: array, description: "Lines with an `attribute_id` and its `value_ids`. Odoo creates a variant for each combination."}
      taxes_id: {type: array, refers_to: taxes, description: IDs from `taxes`.}
      is_storable: boolean
      active: boolean
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  sales_orders:
    title: Quotations and sales orders
    describe: {type: sale.order}
    list: {path: /sale.order/search_read}
    item: /sale.order/search_read
    create: {path: /sale.order/create}
    update: {path: /sale.order/write}
    delete: {path: /sale.order/unlink}
    params:
      fields:
        default: [name, partner_id, client_order_ref, origin, state, date_order, commitment_date, order_line, currency_id,
          amount_untaxed, amount_total, write_date]
    fields:
      id: {type: integer, read_only: true}
      name: string
      partner_id: {type: integer, refers_to: contacts, required: true, description: "An ID from `contacts`, not a user's ID."}
      partner_invoice_id: {type: integer, refers_to: contacts, description: The billing address in `contacts`.}
      partner_shipping_id: {type: integer, refers_to: contacts, description: The delivery address in `contacts`.}
      client_order_ref: string
      origin: string
      state: {type: string, read_only: true}
      date_order: {type: timestamptz, utc_as: sql}
      commitment_date: {type: timestamptz, utc_as: sql}
      order_line: {type: array, record: sales_order_lines, description: "A line's `product_id` is an ID from `products`, not from `product_templates`."}
      currency_id: {type: integer, read_only: true}
      amount_untaxed: {type: decimal, read_only: true}
      amount_tax: {type: decimal, read_only: true}
      amount_total: {type: decimal, read_only: true}
      delivery_status: {type: string, read_only: true, description: "`pending`, `started`, `partial` or `full`."}
      invoice_status: {type: string, read_only: true}
      invoice_ids: {type: array, read_only: true, description: IDs from `invoices`.}
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  sales_order_lines:
    title: Lines of sales orders
    describe: {type: sale.order.line}
    list: {path: /sale.order.line/search_read}
    item: /sale.order.line/search_read
    create:
      path: /sale.order.line/create
      body: {vals_list: ["${values.price_unit != null ? $merge([{'technical_price_unit': values.price_unit = 0 ? 1 : 0}, values]) : values}"]}
    update: {path: /sale.order.line/write}
    delete: {path: /sale.order.line/unlink}
    as_children:
      parent: order_id
      create_in: order_line
      cascade: true
      list:
        more: $count($) >= 500
        body: {domain: '${$append(params.domain, [["order_id", "=", $number(parent)]])}', limit: 500}
    params:
      fields:
        default: [order_id, sequence, product_id, name, product_uom_qty, price_unit, discount, tax_ids, price_subtotal,
          price_total, qty_invoiced, write_date]
    fields:
      id: {type: integer, read_only: true}
      order_id: {type: integer, refers_to: sales_orders, required: true}
      sequence: integer
      product_id: {type: integer, refers_to: products, description: An ID from `products`.}
      name: {type: string, description: The line's text.}
      product_uom_qty: decimal
      price_unit: decimal
      discount: {type: decimal, description: A percentage.}
      tax_ids: {type: array, refers_to: taxes, description: IDs from `taxes`.}
      price_subtotal: {type: decimal, read_only: true}
      price_total: {type: decimal, read_only: true}
      qty_delivered: {type: decimal, read_only: true}
      qty_invoiced: {type: decimal, read_only: true}
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  deliveries:
    title: Deliveries
    summary: The outgoing transfers of the Inventory app. Confirming an order creates them.
    describe: {type: stock.picking}
    list: {path: /stock.picking/search_read}
    item: /stock.picking/search_read
    create: {path: /stock.picking/create}
    update: {path: /stock.picking/write}
    delete: {path: /stock.picking/unlink}
    params:
      fields:
        default: [name, origin, sale_id, partner_id, picking_type_id, state, scheduled_date, date_done, move_ids, write_date]
      domain: {default: [[picking_type_code, "=", outgoing]]}
    fields:
      id: {type: integer, read_only: true}
      name: {type: string, read_only: true}
      origin: {type: string, description: The number of the sales order.}
      sale_id: {type: integer, read_only: true, description: An ID from `sales_orders`.}
      partner_id: {type: integer, refers_to: contacts, description: An ID from `contacts`.}
      picking_type_id: {type: integer, required: true, description: An ID of the model `stock.picking.type`.}
      state: {type: string, read_only: true, description: "For example, `assigned`, `done` or `cancel`."}
      scheduled_date: {type: timestamptz, utc_as: sql}
      date_done: {type: timestamptz, utc_as: sql, read_only: true}
      move_ids: {type: array, description: "Lines of the model `stock.move`, with a `product_id` and a `product_uom_qty`."}
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  stock:
    title: Stock
    summary: The quantity of a product in one location. Its change time moves with each delivery and reservation.
    describe: {type: stock.quant}
    list: {path: /stock.quant/search_read}
    item: /stock.quant/search_read
    create: false
    update: false
    delete: false
    params:
      fields: {default: [product_id, location_id, quantity, reserved_quantity, write_date]}
      domain: {default: [[location_id.usage, "=", internal]]}
    fields:
      id: {type: integer, read_only: true}
      product_id: {type: integer, description: An ID from `products`.}
      location_id: {type: integer, description: An ID of the model `stock.location`.}
      quantity: decimal
      reserved_quantity: decimal
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  invoices:
    title: Invoices, bills and credit notes
    describe: {type: account.move}
    list: {path: /account.move/search_read}
    item: /account.move/search_read
    create: {path: /account.move/create}
    update: {path: /account.move/write}
    delete: {path: /account.move/unlink}
    params:
      fields:
        default: [name, ref, move_type, state, partner_id, invoice_date, invoice_date_due, payment_reference, invoice_line_ids,
          invoice_origin, reversed_entry_id, currency_id, amount_untaxed, amount_tax, amount_total, amount_residual,
          payment_state, write_date]
      domain: {default: [[move_type, "!=", entry]]}
    fields:
      id: {type: integer, read_only: true}
      name: string
      ref: string
      move_type: {type: string, required: true, description: "`out_invoice` for an invoice, and `out_refund` for a refund."}
      state: {type: string, read_only: true}
      partner_id: {type: integer, refers_to: contacts, description: "An ID from `contacts`, not a user's ID."}
      invoice_date: date
      invoice_date_due: date
      payment_reference: string
      invoice_line_ids: {type: array, record: invoice_lines, description: "A line's `product_id` is an ID from `products`, not from `product_templates`."}
      invoice_origin: {type: string, description: The number of the sales order.}
      reversed_entry_id: {type: integer, refers_to: invoices, description: The invoice that a refund corrects.}
      currency_id: {type: integer, refers_to: currencies, description: An ID from `currencies`.}
      amount_untaxed: {type: decimal, read_only: true}
      amount_tax: {type: decimal, read_only: true}
      amount_total: {type: decimal, read_only: true}
      amount_residual: {type: decimal, read_only: true}
      payment_state: {type: string, read_only: true}
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  invoice_lines:
    title: Lines of invoices
    summary: The lines that an invoice shows, without the entries for taxes and receivables.
    describe: {type: account.move.line}
    list: {path: /account.move.line/search_read}
    item: /account.move.line/search_read
    create: {path: /account.move.line/create}
    update: {path: /account.move.line/write}
    delete: {path: /account.move.line/unlink}
    as_children:
      parent: move_id
      create_in: invoice_line_ids
      cascade: true
      list:
        more: $count($) >= 500
        body: {domain: '${$append(params.domain, [["move_id", "=", $number(parent)]])}', limit: 500}
    params:
      fields:
        default: [move_id, sequence, product_id, name, quantity, price_unit, discount, tax_ids, price_subtotal, price_total,
          write_date]
      domain: {default: [[display_type, "=", product], [move_type, "!=", entry]]}
    fields:
      id: {type: integer, read_only: true}
      move_id: {type: integer, refers_to: invoices, required: true, description: An ID from `invoices`.}
      sequence: integer
      product_id: {type: integer, refers_to: products, description: An ID from `products`.}
      name: {type: string, description: The line's text.}
      quantity: decimal
      price_unit: decimal
      discount: {type: decimal, description: A percentage.}
      tax_ids: {type: array, refers_to: taxes, description: IDs from `taxes`.}
      sale_line_ids: {type: array, refers_to: sales_order_lines, description: IDs from `sales_order_lines`.}
      price_subtotal: {type: decimal, read_only: true}
      price_total: {type: decimal, read_only: true}
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  payments:
    title: Payments
    describe: {type: account.payment}
    list: {path: /account.payment/search_read}
    item: /account.payment/search_read
    create: {path: /account.payment/create}
    update: {path: /account.payment/write}
    delete: {path: /account.payment/unlink}
    params:
      fields:
        default: [name, memo, payment_type, partner_id, journal_id, date, amount, currency_id, state, invoice_ids, write_date]
    fields:
      id: {type: integer, read_only: true}
      name: {type: string, read_only: true}
      memo: string
      payment_type: {type: string, description: "`inbound` from a customer, or `outbound` for a refund."}
      partner_id: {type: integer, refers_to: contacts, description: An ID from `contacts`.}
      journal_id: {type: integer, refers_to: journals, description: An ID from `journals`.}
      date: date
      amount: decimal
      currency_id: {type: integer, refers_to: currencies, description: An ID from `currencies`.}
      state: {type: string, read_only: true}
      invoice_ids: {type: array, refers_to: invoices, description: IDs from `invoices`.}
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  taxes:
    title: Taxes
    describe: {type: account.tax}
    list: {path: /account.tax/search_read}
    item: /account.tax/search_read
    create: {path: /account.tax/create}
    update: {path: /account.tax/write}
    delete: {path: /account.tax/unlink}
    params:
      fields: {default: [name, amount, amount_type, type_tax_use, price_include, country_id, active, write_date]}
    fields:
      id: {type: integer, read_only: true}
      name: {type: string, required: true}
      amount: {type: decimal, description: "The rate, such as 19 for 19%."}
      amount_type: {type: string, description: "For example, `percent` or `fixed`."}
      type_tax_use: {type: string, description: "`sale`, `purchase` or `none`."}
      price_include: {type: boolean, read_only: true}
      country_id: {type: integer, refers_to: countries, description: An ID from `countries`.}
      active: boolean
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  journals:
    title: Journals
    summary: The books of sales, and the bank and cash accounts that take payments.
    describe: {type: account.journal}
    list: {path: /account.journal/search_read}
    item: /account.journal/search_read
    create: false
    update: false
    delete: false
    params:
      fields: {default: [name, code, type, active, write_date]}
    fields:
      id: {type: integer, read_only: true}
      name: string
      code: string
      type: string
      active: boolean
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  countries:
    title: Countries
    describe: {type: res.country}
    list: {path: /res.country/search_read}
    item: /res.country/search_read
    create: false
    update: false
    delete: false
    params:
      fields: {default: [name, code, write_date]}
    fields:
      id: {type: integer, read_only: true}
      name: string
      code: {type: string, description: "The ISO code, such as `DE`."}
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  states:
    title: States and provinces
    describe: {type: res.country.state}
    list: {path: /res.country.state/search_read}
    item: /res.country.state/search_read
    create: false
    update: false
    delete: false
    params:
      fields: {default: [name, code, country_id, write_date]}
    fields:
      id: {type: integer, read_only: true}
      name: string
      code: {type: string, description: "A code such as `CA`, which is unique only within its country."}
      country_id: {type: integer, refers_to: countries, description: An ID from `countries`.}
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  currencies:
    title: Currencies
    describe: {type: res.currency}
    list: {path: /res.currency/search_read}
    item: /res.currency/search_read
    create: false
    update: false
    delete: false
    params:
      fields: {default: [name, symbol, active, write_date]}
    fields:
      id: {type: integer, read_only: true}
      name: {type: string, description: "The ISO code, such as `EUR`."}
      symbol: string
      active: boolean
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  records:
    title: Records of any model
    describe: {type: "${params.model}"}
    list: {path: "/${params.model}/search_read"}
    item: /${params.model}/search_read
    create: {path: "/${params.model}/create"}
    update: {path: "/${params.model}/write"}
    delete: {path: "/${params.model}/unlink"}
    params:
      model: {description: The technical name of the model., example: crm.lead}
      fields: {default: [display_name, write_date]}
    fields:
      id: {type: integer, read_only: true}
operations:
  call:
    summary: Call a method of a model, such as `action_confirm` of `sale.order`.
    effect: once
    inputs:
      model: {required: true, description: The technical name of the model., schema: {type: string}}
      method: {required: true, description: The name of a public method., schema: {type: string}}
      arguments: {required: true, description: "The method's arguments by name, and the records in `ids`.", schema: {type: object}}
    binding: {method: POST, path: "/${model}/${method}", body: "${arguments}"}
  prepare_payment:
    summary: Fill in the form that pays posted invoices or refunds, and output its ID. Nothing is booked yet.
    effect: idempotent
    inputs:
      invoices: {required: true, description: IDs from `invoices`., schema: {type: array, items: {type: integer}}}
      journal_id: {description: An ID from `journals`. The default is the bank., schema: {type: integer}}
      amount: {description: The default is the open amount., schema: {type: [number, string]}}
      payment_date: {description: The default is today., schema: {type: string, format: date}}
      memo: {description: "The payment's `memo`, by which `verify` can find it.", schema: {type: string}}
    binding:
      method: POST
      path: /account.payment.register/create
      body:
        vals_list: [{journal_id: "${journal_id}", amount: "${amount}", payment_date: "${payment_date}", communication: "${memo}"}]
        context: {active_model: account.move, active_ids: "${invoices}"}
      result: $[0]
  register_payment:
    summary: Book a prepared payment, and settle its invoices.
    effect: once
    inputs:
      form: {required: true, description: The output of `prepare_payment`., schema: {type: integer}}
    binding: {method: POST, path: /account.payment.register/action_create_payments, body: {ids: ["${form}"]}}
