"""The Odoo profile against the real server, beyond the shared suite."""

import pytest

from molecule.definition.imported.profile_sections import fields_of
from tests.applications.described_checks import CHECKS, create, raw
from tests.applications.peers.odoo import MODELS, TYPES
from tests.applications.test_real_fields import on, outcome_of, read

pytestmark = [pytest.mark.slow, pytest.mark.server, pytest.mark.soak, on("odoo")]


@pytest.mark.parametrize("check", CHECKS)
async def test_described_fields(profile, check, monkeypatch, tmp_path):
    await check(profile, monkeypatch, tmp_path)


async def test_the_profile_and_the_mock_have_the_real_types(profile):
    for record, settings in profile.file.records.items():
        real = await profile.peer.server.call(MODELS[record], "fields_get", attributes=["type"])
        assert TYPES[record] == {name: real[name]["type"] for name in TYPES[record]}, record
        for name, field in fields_of(settings).items():
            described = settings["describe"]["types"][real[name]["type"]]
            assert field["type"] == fields_of({"fields": {name: described}})[name]["type"], name


async def test_a_wrong_value_is_refused_for_good(profile):
    order = {"partner_id": profile.peer.ids["partner_id"]}
    for values in (
        {"nick": "A"},
        {"picking_policy": "never"},
        {"validity_date": "2026-13-45"},
        {"partner_id": 99_999},
        {"partner_id": 2**40},
        {"order_line": [[0, 0]]},
        {"order_line": [[0, 0, 5]]},
        {"order_line": [{"nick": 1}]},
        {"order_line": [{"product_id": 99}]},
        {"tag_ids": [{"id": 1}]},
        {"tag_ids": ["red"]},
        {"tag_ids": [True]},
        {"origin": "a\0b"},
    ):
        outcome = await outcome_of(profile, "sales_orders.create", values=order | values)
        assert outcome.state == "FAILED", (values, outcome.error)
    assert len(await raw(profile, "sales_orders", "id")) == 1


async def test_a_long_list_has_each_record_once(profile):
    listed = [one["id"] for one in await profile.run("states.list")]
    assert len(listed) > 1_000
    assert listed == [one["id"] for one in await profile.peer.server.search(MODELS["states"], "id")]


async def test_a_change_of_a_template_moves_the_change_time_of_its_variants(profile):
    server, tax = profile.peer.server, await create(profile, "taxes", name="Reduced", amount=7)
    product = await read(profile, "products", await create(profile, "products", name="Pot"))
    category = await server.create("product.category", name="Pots")
    changes = {"name": "Pan", "list_price": 3, "description_sale": "Iron", "categ_id": category}
    changes |= {"sale_ok": False, "is_storable": True, "taxes_id": [tax], "uom_id": 2}
    for name, value in (*changes.items(), ("type", "service")):
        for record in ("products", "product_templates"):
            await profile.peer.backdate(record)
        await profile.peer.edit("product_templates", product["product_tmpl_id"], {name: value})
        changed = await profile.run("products.list", since="2021-01-01T00:00:00Z")
        assert [one["id"] for one in changed] == [product["id"]], name


async def test_an_order_is_delivered_invoiced_paid_and_refunded(profile):
    async def call(record, method, record_id):
        arguments = {"ids": [record_id]}
        await profile.run("call", model=MODELS[record], method=method, arguments=arguments)

    async def find(record, **match):
        (found,) = await profile.run(f"{record}.find", match=match)
        return found

    async def get(record, record_id, fields):
        (one,) = await profile.run(f"{record}.get", record_id=record_id, fields=fields.split())
        return tuple(one[name] for name in fields.split())

    server, country = profile.peer.server, (await find("countries", code="US"))["id"]
    state = (await find("states", code="CA", country_id=country))["id"]
    customer = await create(profile, "contacts", name="A & B", country_id=country, state_id=state)
    size = await server.create("product.attribute", name="Size")
    sizes = [
        await server.create("product.attribute.value", name=x, attribute_id=size) for x in "SL"
    ]
    attribute = {"attribute_id": size, "value_ids": sizes}
    template = await create(
        profile, "product_templates", name="Cup", is_storable=True, attribute_line_ids=[attribute]
    )
    ((small, large),) = await get("product_templates", template, "product_variant_ids")
    taxes = [await create(profile, "taxes", name=f"{x}%", amount=x) for x in (19, 7)]
    for product in (small, large):
        await profile.peer.set_stock(product, 10)

    lines = [
        {"product_id": small, "product_uom_qty": 3, "price_unit": "9.99", "tax_ids": taxes[:1]},
        {"product_id": large, "price_unit": 20, "discount": 10, "tax_ids": taxes[1:]},
    ]
    placed = {"date_order": "2026-03-01T10:00:00Z"}
    order = await create(profile, "sales_orders", partner_id=customer, order_line=lines, **placed)
    await call("sales_orders", "action_confirm", order)
    assert await get("sales_orders", order, "date_order") != (placed["date_order"],)
    await profile.run("sales_orders.update", placed, record_id=order)
    totals = await get("sales_orders", order, "date_order amount_tax amount_total")
    assert totals == (placed["date_order"], 6.95, 54.92)
    assert await get("products", small, "qty_available free_qty") == (10, 7)

    await profile.peer.backdate("stock")
    await call("deliveries", "button_validate", (await find("deliveries", sale_id=order))["id"])
    assert (await find("deliveries", sale_id=order))["state"] == "done"
    assert await get("sales_orders", order, "delivery_status") == ("full",)
    moved = await profile.run("stock.list", since="2021-01-01T00:00:00Z")
    assert {one["product_id"]: one["quantity"] for one in moved} == {small: 7, large: 9}

    copied = ("product_id", "price_unit", "discount", "tax_ids")
    billed = [
        {name: one[name] for name in copied}
        | {"quantity": one["product_uom_qty"], "sale_line_ids": [one["id"]]}
        for one in await profile.run("sales_order_lines.find", match={"order_id": order})
    ]
    bank, invoices = (await find("journals", type="bank"))["id"], []
    for kind, direction, some, total in (
        ("out_invoice", "inbound", billed, 54.92),
        ("out_refund", "outbound", billed[1:], 19.26),
    ):
        values = {"move_type": kind, "partner_id": customer, "invoice_line_ids": some}
        original = invoices[0] if invoices else None
        invoices.append(await create(profile, "invoices", **values, reversed_entry_id=original))
        await call("invoices", "action_post", invoices[-1])
        form = {"invoices": invoices[-1:], "journal_id": bank, "memo": kind}
        (prepared,) = await profile.run("prepare_payment", **form, output="replace")
        await profile.run("register_payment", form=prepared)
        payment = await find("payments", memo=kind)
        assert (payment["payment_type"], payment["amount"]) == (direction, total)
        shown = await get("invoices", invoices[-1], "amount_total amount_residual payment_state")
        assert shown == (total, 0, "paid")
    (linked,) = await get("sales_orders", order, "invoice_ids")
    assert sorted(linked) == invoices
