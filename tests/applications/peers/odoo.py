"""Odoo's JSON-2 API as Odoo 19.0 was seen to answer. `odoo_real` runs the real one."""

import operator
from collections import defaultdict

from tests.applications.mock_peer import MockPeer, Refusal, bearer_token, now
from tests.applications.peer import Sample

PAGE_MAX = 10  # Smaller than the vendor's, to keep the tests short.
MODELS = {
    "contacts": "res.partner",
    "products": "product.product",
    "product_templates": "product.template",
    "sales_orders": "sale.order",
    "sales_order_lines": "sale.order.line",
    "deliveries": "stock.picking",
    "stock": "stock.quant",
    "invoices": "account.move",
    "invoice_lines": "account.move.line",
    "payments": "account.payment",
    "taxes": "account.tax",
    "journals": "account.journal",
    "countries": "res.country",
    "states": "res.country.state",
    "currencies": "res.currency",
    "records": "x_locker",
}
_RECORDS = {model: record for record, model in MODELS.items()}
_PRODUCT = "name default_code barcode type:selection list_price:float description_sale:text "
_PRODUCT += "categ_id active:boolean "
_LINE = "sequence:integer product_id price_unit:float discount:float tax_ids:many2many "
_LINE += "price_subtotal:monetary price_total:monetary "
_DOCUMENT = "name partner_id state:selection currency_id "
_TOTALS = "amount_untaxed:monetary amount_tax:monetary amount_total:monetary "
_FIELDS = {
    "contacts": "name ref email phone street street2 zip city state_id country_id vat website "
    "is_company:boolean parent_id active:boolean category_id:many2many",
    "products": f"{_PRODUCT} lst_price:float qty_available:float product_tmpl_id "
    "is_storable:boolean",
    "product_templates": f"{_PRODUCT} product_variant_id",
    "sales_orders": f"{_DOCUMENT} {_TOTALS} client_order_ref origin date_order:datetime "
    "commitment_date:datetime validity_date:date order_line:one2many",
    "sales_order_lines": f"{_LINE} order_id name:text product_uom_qty:float qty_invoiced:float "
    "technical_price_unit:float",
    "deliveries": "name origin sale_id partner_id picking_type_id picking_type_code:selection "
    "state:selection scheduled_date:datetime date_done:datetime move_ids:one2many",
    "stock": "product_id location_id quantity:float reserved_quantity:float",
    "invoices": f"{_DOCUMENT} {_TOTALS} ref move_type:selection invoice_date:date "
    "invoice_date_due:date payment_reference invoice_line_ids:one2many invoice_origin "
    "reversed_entry_id amount_residual:monetary payment_state:selection",
    "invoice_lines": f"{_LINE} move_id name quantity:float display_type:selection "
    "move_type:selection",
    "payments": f"{_DOCUMENT} memo payment_type:selection journal_id date:date amount:monetary "
    "invoice_ids:many2many",
    "taxes": "name amount:float amount_type:selection type_tax_use:selection "
    "price_include:boolean country_id active:boolean",
    "journals": "name code type:selection active:boolean",
    "countries": "name code",
    "states": "name code country_id",
    "currencies": "name symbol active:boolean",
    "records": "x_name x_floor:integer",
}
TYPES = {
    record: {
        name: kind or ("many2one" if name.endswith("_id") else "char")
        for name, _, kind in (x.partition(":") for x in f"id:integer {fields}".split())
    }
    | {"display_name": "char", "write_date": "datetime"}
    for record, fields in _FIELDS.items()
}
_COMPUTED = ("lst_price", "qty_available")
"""The fields that are not stored, so that their changes leave `write_date` alone."""
_LINES = {
    "order_line": ("sales_order_lines", "order_id"),
    "invoice_line_ids": ("invoice_lines", "move_id"),
}
_DEFAULTS = {
    "active": True,
    "picking_type_code": "outgoing",
    "display_type": "product",
    "move_type": "out_invoice",
    "type_tax_use": "sale",
}
_BLANKS = {"integer": 0, "float": 0.0, "monetary": 0.0, "many2many": [], "one2many": []}
OPERATORS = {
    "=": operator.eq,
    "!=": operator.ne,
    ">=": operator.ge,
    "in": lambda value, values: value in values,
}


def samples(ids, count):
    """Return the samples of the mock and of the real server. `ids` has the referenced records."""

    def sample(key, prefix, change, *references, params=None, **fixed):
        def values(n):
            return {key: f"{prefix}{n}", **{name: ids[name] for name in references}, **fixed}

        return Sample(values, key, change, count, params=params or {})

    def code(n):
        return f"{n // 26}{chr(65 + n % 26)}"

    return {
        "contacts": sample("ref", "C-", {"name": "Renamed"}, name="Müller & Söhne", country_id=5),
        "products": sample("default_code", "T-", {"description_sale": "Green"}, name="Tea"),
        "product_templates": sample(
            "default_code", "P-", {"list_price": 3.75}, name="Tea", list_price=2.5
        ),
        "sales_orders": sample(
            "client_order_ref", "PO-", {"origin": "Phone"}, "partner_id", origin="Shop"
        ),
        "sales_order_lines": sample(
            "name", "Line ", {"price_unit": 12.25}, "order_id", "product_id", price_unit=10.5
        ),
        "deliveries": sample("origin", "S-", {"partner_id": 1}, "partner_id", "picking_type_id"),
        "stock": Sample(
            lambda n: (
                {"product_id": ids["stocked"][n], "location_id": ids["location_id"]}
                | {"quantity": 7.5}
            ),
            "product_id",
            {"quantity": 2.5},
            count,
        ),
        "invoices": sample(
            *("ref", "R-", {"invoice_date": "2026-04-01"}),
            move_type="out_invoice",
            invoice_date="2026-03-01",
        ),
        "invoice_lines": sample("name", "Line ", {"price_unit": 12.25}, "move_id", price_unit=10.5),
        "payments": sample("memo", "Order ", {"amount": 20.25}, "journal_id", amount=10.5),
        "taxes": sample(
            "name",
            "VAT ",
            {"amount": 7.5},
            amount=19.5,
            params={"domain": [["type_tax_use", "=", "sale"]]},
        ),
        "journals": Sample(
            lambda n: {"code": f"J{n}", "name": f"Book {n}", "type": "general"},
            "code",
            {"name": "Renamed"},
            count,
        ),
        "countries": Sample(
            lambda n: {"code": code(n), "name": f"Land {n}"}, "code", {"name": "Renamed"}, count
        ),
        "states": sample(
            *("code", "S", {"name": "Renamed"}),
            name="North",
            country_id=5,
            params={"domain": [["country_id", "=", 5]]},
        ),
        "currencies": Sample(
            lambda n: {"name": code(n), "symbol": "¤"}, "name", {"symbol": "#"}, count
        ),
        "records": sample(
            *("x_name", "Locker ", {"x_floor": 2}),
            x_floor=1,
            params={"model": "x_locker", "fields": ["x_name", "x_floor"]},
        ),
    }


def _with_list_price(line, values):
    """Replace a price that has not been edited since the line was created, as Odoo does."""
    if line is None:
        return {"technical_price_unit": values.get("price_unit", 0.0), **values}
    if "product_uom_qty" in values and line["price_unit"] == line["technical_price_unit"]:
        return {"price_unit": 1.0, "technical_price_unit": 1.0, **values}
    return values


def error(status, name, message):
    return Refusal(status, {"name": name, "message": message, "arguments": [message]})


class Odoo(MockPeer):
    origins = ("https://erp.example.com",)
    answers = {"address": "https://erp.example.com", "database": "shop"}
    credentials = {"key": "0123abcd"}
    samples = samples(defaultdict(lambda: 7, stocked=range(100, 200)), count=25)

    def insert(self, record, values):
        blank = {
            name: _DEFAULTS.get(name, _BLANKS.get(kind, False))
            for name, kind in TYPES[record].items()
            if name != "id"
        }
        return super().insert(record, blank | values)

    def touch(self, record, row):
        row["write_date"] = now("%Y-%m-%d %H:%M:%S")

    async def seed(self, record, values):
        await super().seed(record, values)
        if "active" in (last := self.tables[record][-1]):
            last["active"] = False

    async def set_stock(self, product, quantity):
        self.find("products", product)["qty_available"] = quantity

    async def backdate(self, record):
        for row in self.tables[record]:
            row["write_date"] = "2020-01-01 00:00:00"

    async def handle(self, request):
        if request.headers.get("X-Odoo-Database") != "shop" or request.method != "POST":
            raise error(404, "werkzeug.exceptions.NotFound", "No database is selected")
        if bearer_token(request) != self.credentials["key"]:
            raise error(401, "werkzeug.exceptions.Unauthorized", "Invalid apikey")
        model, method = request.path.removeprefix("/json/2/").split("/")
        if (model, method) == ("res.users", "context_get"):
            return {"uid": 2}
        record, arguments = _RECORDS[model], await request.json()
        context, ids = arguments.pop("context", {}), arguments.pop("ids", [])
        # Odoo does not convert the IDs, so a string names no record.
        rows = [self.find(record, one) if isinstance(one, int) else None for one in ids]
        if None in rows:
            raise error(404, "odoo.exceptions.MissingError", "Record does not exist")
        if method == "fields_get":
            return {
                name: {"type": kind, "store": name not in _COMPUTED}
                | ({"relation": MODELS[_LINES[name][0]]} if name in _LINES else {})
                for name, kind in TYPES[record].items()
            }
        if method == "search_read":
            return self.search_read(record, context, **arguments)
        if method == "create":
            return [self.write(record, None, one)["id"] for one in arguments["vals_list"]]
        for row in rows:
            if method == "unlink":
                self.tables[record].remove(row)
            elif method == "action_confirm":
                self.update(record, row, {"state": "sale", "date_order": row["write_date"]})
            else:
                self.write(record, row, arguments["vals"])
        return True

    def write(self, record, row, values):
        """Create or change a record. A reference that is no integer empties its field."""
        self.check(record, values)
        lines = {name: values[name] or () for name in values.keys() & _LINES}
        if any(isinstance(one, dict) for some in lines.values() for one in some):
            raise error(500, "builtins.TypeError", "unhashable type: 'dict'")
        own = {
            name: _BLANKS.get(kind, False)
            if value is None or value is False or (kind == "many2one" and type(value) is not int)
            else value
            for name, value in values.items()
            if (kind := TYPES[record][name]) != "one2many" and value != []
        }
        if record == "sales_order_lines":
            own = _with_list_price(row, own)
        row = self.insert(record, own) if row is None else self.update(record, row, own)
        for name, commands in lines.items():
            child, parent = _LINES[name]
            for command, line_id, line in (one for one in commands if isinstance(one, list)):
                stored = self.find(child, line_id) if command else None
                self.write(child, stored, line | {parent: row["id"]})
        return row

    def check(self, record, names):
        if unknown := set(names) - TYPES[record].keys():
            raise error(500, "builtins.ValueError", f"Invalid field {unknown.pop()!r}")

    def search_read(self, record, context, *, domain, fields, **options):
        domain = [one for one in domain if one[0] != "location_id.usage"]
        self.check(record, [*fields, *(name for name, _, _ in domain)])
        rows = [
            row
            for row in self.tables[record]
            if all(OPERATORS[sign](row[name], value) for name, sign, value in domain)
            and (row.get("active", True) or context.get("active_test") is False)
        ]
        if options.get("order") != "id":
            rows.sort(key=lambda row: row["write_date"], reverse=True)
        has_names = options.get("load", "_classic_read") == "_classic_read"

        def value(row, name):
            if name in _LINES:
                child, parent = _LINES[name]
                return [one["id"] for one in self.tables[child] if one[parent] == row["id"]]
            is_pair = has_names and TYPES[record][name] == "many2one" and row[name]
            return [row[name], "Its name"] if is_pair else row[name]

        page = rows[options.get("offset", 0) :][
            : min(options["limit"], PAGE_MAX) if "limit" in options else None
        ]
        return [{name: value(row, name) for name in ("id", *fields)} for row in page]


PEER = Odoo
