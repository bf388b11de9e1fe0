"""What Odoo's description of its fields achieves. The mock and the real server pass each check."""

from tests.applications.checks import ProfileSync
from tests.applications.peers.odoo import MODELS
from tests.fakes.sync_job import Database


async def raw(profile, record, fields, *domain):
    """Return these space-separated fields as Odoo spells them."""
    arguments = {"domain": domain, "fields": fields.split(), "order": "id", "load": ""}
    call = {"model": MODELS[record], "method": "search_read", "arguments": arguments}
    (result,) = await profile.run("call", **call, output={"into": "rows"})
    return [tuple(one[name] for name in fields.split()) for one in result["rows"]]


async def create(profile, record, **values):
    return (await profile.run(f"{record}.create", values, output="replace"))[0]["id"]


def sync(profile, monkeypatch, table, record, *, source):
    sides = {"source": source, "target": "table" if source == "odoo" else "odoo"}
    step = {"id": "sync", "type": "sync", **sides, "records": {"records": record}}
    return ProfileSync(monkeypatch, profile, table, step)


def database(folder, script):
    (table := Database(folder / "tables.db")).run(script)
    return table


async def undeclared_fields_have_their_types(profile, _, folder):
    contact = await create(profile, "contacts", name="Ada", ref="A")
    (read,) = await profile.run("contacts.get", record_id=contact, fields=["website", "is_company"])
    assert read == {"id": contact, "website": None, "is_company": False}

    table = database(folder, "")
    listing = profile.step("contacts.list", fields=["website"], domain=[["ref", "=", "A"]])
    save = {"id": "save", "type": "sql.upsert", "connection": "table", "table": "contacts"}
    steps = [listing, save | {"match": ["id"], "create": True}]
    load = profile.load(steps, {}, connections={"table": table.connection})
    assert not (await load.outcome()).error
    assert table.rows("SELECT website FROM contacts") == [(None,)]
    (column,) = table.rows("SELECT type FROM pragma_table_info('contacts') WHERE name = 'website'")
    assert column[0].upper() == "TEXT"

    locker = {"model": "x_locker", "output": "replace"}
    (new,) = await profile.run("records.create", {"x_name": 12, "x_floor": "3"}, **locker)
    assert await raw(profile, "records", "x_name x_floor") == [("12", 3)]
    found = await profile.run("records.find", match={"x_floor": "3"}, model="x_locker")
    assert [one["id"] for one in found] == [new["id"]]


async def a_reference_is_converted_or_refused(profile, *_):
    target = {"record_id": await create(profile, "contacts", name="Ada", ref="A")}
    any_model = {"model": "res.partner", **target}
    await profile.run("records.update", values={"state_id": "13"}, **any_model)
    found = await profile.run("records.find", match={"state_id": "13"}, model="res.partner")
    assert [one["id"] for one in found] == [target["record_id"]]
    for name, value in (("state_id", "CA"), ("state_id", 1.5), ("is_company", "no")):
        step = profile.step("records.update", values={name: value}, **any_model)
        assert f"{name}: must be" in (await profile.load([step], {}).outcome()).error
    assert await raw(profile, "contacts", "state_id is_company", ["ref", "=", "A"]) == [(13, False)]


async def lines_are_written_as_objects(profile, *_):
    partner = await create(profile, "contacts", name="Ada")
    product = await create(profile, "products", name="Pot")
    for record, field, lines, parent, quantity, more in (
        ("sales_orders", "order_line", "sales_order_lines", "order_id", "product_uom_qty", {}),
        (
            *("invoices", "invoice_line_ids", "invoice_lines", "move_id", "quantity"),
            {"move_type": "out_invoice"},
        ),
    ):
        line = {"product_id": str(product), quantity: 2, "price_unit": 9.95, "tax_ids": ["1"]}
        new = await create(profile, record, partner_id=partner, **{field: [line]}, **more)
        (read,) = await profile.run(f"{record}.get", record_id=new)
        changes = [{"id": read[field][0], quantity: 3, "tax_ids": []}, line]
        await profile.run(f"{record}.update", record_id=new, values={field: changes})
        names, own = f"product_id {quantity} price_unit tax_ids", [parent, "=", new]
        shown = await raw(profile, lines, names, own, ["product_id", "=", product])
        assert shown == [(product, 3, 9.95, []), (product, 2, 9.95, [1])]
        for price in (4.5, 0):
            added = await create(profile, lines, **line | {parent: new, "price_unit": price})
            await profile.run(f"{lines}.update", {quantity: 7}, record_id=added)
            assert await raw(profile, lines, "price_unit", ["id", "=", added]) == [(price,)]


async def a_sync_writes_the_lines_that_a_field_names(profile, monkeypatch, folder):
    partner = await create(profile, "contacts", name="Ada")
    pot, cup = [await create(profile, "products", name=name) for name in ("Pot", "Cup")]
    table = database(
        folder,
        "CREATE TABLE orders (id integer PRIMARY KEY, number text, customer text);"
        "CREATE TABLE lines (id integer PRIMARY KEY, owner integer, product integer, amount real);"
        f"INSERT INTO orders VALUES (1, 'W-1', '{partner}');"
        f"INSERT INTO lines VALUES (1, 1, {pot}, 2)",
    )
    lines = {"source": {"table": "lines", "parent": "owner"}, "target": "order_line"}
    lines |= {"match": {"product_id": "product"}, "fields": {"product_uom_qty": "amount"}}
    record = {
        "source": {"table": "orders", "key": "id"},
        "target": {"record": "odoo.sales_orders", "when": "client_order_ref != null"},
        "match": {"client_order_ref": "number"},
        "fields": {"partner_id": "$number(customer)"},
        "children": {"lines": lines},
    }
    job = sync(profile, monkeypatch, table, record, source="table")
    for script, expected in (
        ("", [(pot, 2)]),
        (
            f"UPDATE lines SET amount = 5; INSERT INTO lines VALUES (2, 1, {cup}, 1)",
            [(pot, 5), (cup, 1)],
        ),
        ("DELETE FROM lines WHERE id = 1", [(cup, 1)]),
    ):
        table.run(script)
        await job.agree()
        assert await raw(profile, "sales_order_lines", "product_id product_uom_qty") == expected


async def a_sync_follows_the_stock_and_reads_what_it_maps(profile, monkeypatch, folder):
    pot = await create(profile, "products", name="Pot", default_code="POT", is_storable=True)
    await profile.peer.set_stock(pot, 7)
    await profile.peer.backdate("products")
    table = database(folder, "CREATE TABLE stock (id integer PRIMARY KEY, sku text, amount real)")
    record = {
        "source": {"record": "odoo.products", "when": "default_code != null"},
        "target": {"table": "stock", "key": "id"},
        "match": {"sku": "default_code"},
        "fields": {"amount": "qty_available"},
    }
    job = sync(profile, monkeypatch, table, record, source="odoo")
    await job.agree()
    assert table.rows("SELECT sku, amount FROM stock") == [("POT", 7)]
    await profile.peer.set_stock(pot, 0)
    assert await raw(profile, "products", "write_date", ["id", "=", pot]) == [
        ("2020-01-01 00:00:00",)
    ]
    await job.poll()
    assert table.rows("SELECT sku, amount FROM stock") == [("POT", 0)]


async def a_sync_keeps_false_apart_from_nothing(profile, monkeypatch, folder):
    await create(profile, "contacts", name="Ada", ref="A")
    await create(
        profile, "contacts", name="Acme", ref="B", is_company=True, website="http://a.test"
    )
    columns = "id integer PRIMARY KEY, code text, site text, firm boolean"
    table = database(folder, f"CREATE TABLE contacts ({columns})")
    params = {"model": "res.partner", "domain": [["ref", "in", ["A", "B"]]]}
    record = {
        "source": {"record": "odoo.records", "params": params},
        "target": {"table": "contacts", "key": "id"},
        "direction": "both",
        "match": {"code": "ref"},
        "fields": {"site": "website", "firm": "is_company"},
    }
    job = sync(profile, monkeypatch, table, record, source="odoo")
    await job.agree()
    rows = table.rows("SELECT code, site, firm FROM contacts")
    assert rows == [("A", None, 0), ("B", "http://a.test", 1)]
    table.run("UPDATE contacts SET site = NULL, firm = 0")
    await job.agree()
    assert await raw(profile, "contacts", "website is_company", ["ref", "=", "B"]) == [(False,) * 2]


CHECKS = [
    undeclared_fields_have_their_types,
    a_reference_is_converted_or_refused,
    lines_are_written_as_objects,
    a_sync_writes_the_lines_that_a_field_names,
    a_sync_follows_the_stock_and_reads_what_it_maps,
    a_sync_keeps_false_apart_from_nothing,
]
