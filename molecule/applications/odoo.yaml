protocol: http
title: Odoo
application:
  summary: Contacts, products, sales orders, invoices and any other model of Odoo 19 or later.
  search_terms: [erp, crm, accounting, openerp, partners]
  maturity: mock
  setup:
    - Create a user for Molecule, with access to the records that it should move.
    - As that user, open Preferences, Account Security, and create an API key.
  notes:
    - The profile uses the JSON-2 API, which Odoo 19 introduced. Odoo's hosted plans include it only in the Custom plan.
    - An API key lasts at most three months. Store a new one before it expires.
    - Reads return only the fields in the parameter `fields`. To read or sync another field, list all the fields that you need there.
    - Odoo spells an empty value as `false`. The profile turns that into null for the fields that the profile declares, but not for fields that you add.
    - A reference such as `partner_id` is read and written as an ID. Odoo's times are in UTC without an offset. The profile converts the times that it declares, but no others.
    - A line's `product_id` is an ID from `products`, which are Odoo's variants. If you send a template's ID and a variant has the same number, the line gets that variant.
    - A product's `name`, `type`, `list_price`, `description_sale` and `categ_id` are stored in its template. Writing one of them changes all variants of that template.
    - Lists include archived records. To narrow a list, set the parameter `domain`.
    - A create or an update outputs only the record's `id`.
    - The fields and the arguments of `create` and `write` come from Odoo's source of versions before and after 19.0, and are unconfirmed for 19.0 itself. The fields of variants come only from an earlier version. Odoo refuses a request with an unknown field, so a wrong name does not read as null.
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
    list: {path: /res.partner/search_read}
    item: /res.partner/search_read
    create: {path: /res.partner/create}
    update: {path: /res.partner/write}
    delete: {path: /res.partner/unlink}
    params:
      fields:
        default: [name, ref, email, phone, street, street2, zip, city, country_id, vat, parent_id, is_company, active,
          write_date]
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
      country_id: integer
      vat: string
      parent_id: integer
      is_company: boolean
      active: boolean
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  products:
    title: Products
    summary: The variants, to which the lines of orders and invoices refer. Creating a product also creates its template.
    list: {path: /product.product/search_read}
    item: /product.product/search_read
    create: {path: /product.product/create}
    update: {path: /product.product/write}
    delete: {path: /product.product/unlink}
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
      active: boolean
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  product_templates:
    title: Product templates
    summary: The name, category and price that the variants of a product share.
    list: {path: /product.template/search_read}
    item: /product.template/search_read
    create: {path: /product.template/create}
    update: {path: /product.template/write}
    delete: {path: /product.template/unlink}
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
      active: boolean
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  sales_orders:
    title: Quotations and sales orders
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
      partner_id: {type: integer, required: true, description: "An ID from `contacts`, not a user's ID."}
      client_order_ref: string
      origin: string
      state: {type: string, read_only: true}
      date_order: {type: timestamptz, utc_as: sql}
      commitment_date: {type: timestamptz, utc_as: sql}
      order_line: {type: array, description: "A line's `product_id` is an ID from `products`, not from `product_templates`."}
      currency_id: {type: integer, read_only: true}
      amount_untaxed: {type: decimal, read_only: true}
      amount_total: {type: decimal, read_only: true}
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  invoices:
    title: Invoices, bills and credit notes
    list: {path: /account.move/search_read}
    item: /account.move/search_read
    create: {path: /account.move/create}
    update: {path: /account.move/write}
    delete: {path: /account.move/unlink}
    params:
      fields:
        default: [name, ref, move_type, state, partner_id, invoice_date, invoice_date_due, payment_reference, invoice_line_ids,
          currency_id, amount_total, amount_residual, write_date]
      domain: {default: [[move_type, "!=", entry]]}
    fields:
      id: {type: integer, read_only: true}
      name: string
      ref: string
      move_type: {type: string, required: true}
      state: {type: string, read_only: true}
      partner_id: {type: integer, description: "An ID from `contacts`, not a user's ID."}
      invoice_date: date
      invoice_date_due: date
      payment_reference: string
      invoice_line_ids: {type: array, description: "A line's `product_id` is an ID from `products`, not from `product_templates`."}
      currency_id: integer
      amount_total: {type: decimal, read_only: true}
      amount_residual: {type: decimal, read_only: true}
      write_date: {type: timestamptz, utc_as: sql, read_only: true}
  records:
    title: Records of any model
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
