"""The habits of WooCommerce that the shared suite leaves out, in the mock and the real server."""

import pytest

from tests.applications.checks import ProfileSync
from tests.applications.described_checks import create, database
from tests.applications.test_real_fields import outcome_of, read

pytestmark = pytest.mark.slow
_REAL = pytest.param(
    "woocommerce",
    id="real",
    marks=[pytest.mark.server, pytest.mark.soak, pytest.mark.xdist_group("woocommerce")],
)
on_both = pytest.mark.parametrize("name", [pytest.param("woocommerce", id="mock"), _REAL])
on_real = pytest.mark.parametrize("name", [_REAL])


async def stored(profile, record, record_id):
    (one,) = (one for one in await profile.peer.stored(record) if one["id"] == record_id)
    return one


@on_both
async def test_names_are_plain_text(profile):
    for record, field in (
        ("products", "name"),
        ("categories", "name"),
        ("customers", "first_name"),
        ("coupons", "code"),
    ):
        values = profile.peer.samples[record].values(0) | {field: "smith & sons <2>"}
        new = await create(profile, record, **values)
        assert (await stored(profile, record, new))[field] == "smith &amp; sons &lt;2&gt;"
        assert (await read(profile, record, new))[field] == "smith & sons <2>"


@on_both
async def test_an_address_can_be_emptied(profile):
    for record in ("customers", "orders"):
        address = {"address_1": "Main 1", "company": "A & B"}
        values = profile.peer.samples[record].values(0) | {"billing": address}
        new = await create(profile, record, **values)
        await profile.run(f"{record}.update", {"billing": {"address_1": None}}, record_id=new)
        shown = (await read(profile, record, new))["billing"]
        assert (shown["address_1"], shown["company"]) == (None, "A & B")


@on_both
async def test_a_catalog_with_variations_is_synchronized_by_sku(profile, monkeypatch, tmp_path):
    stocked = {"manage_stock": True, "stock_quantity": 1}
    wanted = {"POT": ("products", await create(profile, "products", sku="POT", **stocked))}
    for sku in ("CUP", "HAT"):
        parent = await create(profile, "products", name=sku, type="variable")
        values = {"parent_id": parent, "sku": f"{sku}-S", **stocked}
        wanted[f"{sku}-S"] = "variations", await create(profile, "variations", **values)
    assert await profile.run("products.find", match={"sku": "CUP-S"}) == []
    assert [one["sku"] for one in await profile.run("variations.list", product=parent)] == ["HAT-S"]

    rows = "(1, 'POT', 4), (2, 'CUP-S', 5), (3, 'HAT-S', 6)"
    table = database(
        tmp_path,
        "CREATE TABLE stock (id integer PRIMARY KEY, sku text, amount integer);"
        f"INSERT INTO stock VALUES {rows}",
    )
    records = {
        record: {
            "source": {"table": "stock", "key": "id"},
            "target": {"record": f"woocommerce.{record}", "create": False},
            "match": {"sku": "sku"},
            "fields": {"stock_quantity": "amount"},
        }
        for record in ("products", "variations")
    }
    step = {"id": "sync", "type": "sync", "source": "table", "target": "woocommerce"}
    await ProfileSync(monkeypatch, profile, table, step | {"records": records}).agree()
    shown = [(await read(profile, *one))["stock_quantity"] for one in wanted.values()]
    assert shown == [4, 5, 6]


@on_both
async def test_a_refund_without_a_gateway_is_refused_for_good(profile):
    values = profile.peer.samples["refunds"].values(0) | {"api_refund": True}
    outcome = await outcome_of(profile, "refunds.create", values=values)
    assert (outcome.state, "payment gateway" in outcome.error) == ("FAILED", True)
    assert await profile.peer.stored("refunds") == []


@on_real
async def test_an_order_is_paid_shipped_and_refunded(profile):
    tax = await create(profile, "taxes", name="VAT", rate=19, shipping=True)
    await create(profile, "taxes", name="Low", rate=7, shipping=False, **{"class": "reduced-rate"})
    await create(profile, "coupons", code="a&b", discount_type="percent", amount=10)
    stocked = {"manage_stock": True, "stock_quantity": 5}
    pot = await create(profile, "products", name="Pot & lid", regular_price=10, **stocked)
    tea = await create(profile, "products", name="Tea", regular_price=5, tax_class="reduced-rate")
    new = await create(
        profile,
        "orders",
        set_paid=True,
        payment_method="bacs",
        line_items=[{"product_id": pot, "quantity": 2}, {"product_id": tea, "quantity": 1}],
        shipping_lines=[{"method_id": "flat_rate", "total": "3.00"}],
        coupon_lines=[{"code": "a&b"}],
    )
    await profile.run("orders.update", {"status": "completed"}, record_id=new)
    order = await read(profile, "orders", new)
    totals = [order[name] for name in ("discount_total", "shipping_total", "total_tax", "total")]
    assert totals == ["2.50", "3.00", "4.31", "29.81"]
    line = order["line_items"][0]
    assert (line["name"], order["coupon_lines"][0]["code"]) == ("Pot & lid", "a&b")
    assert order["date_paid_gmt"].endswith("Z")
    assert order["date_paid_gmt"] <= order["date_completed_gmt"]
    assert (await read(profile, "products", pot))["stock_quantity"] == 3

    returned = {"id": line["id"], "quantity": 1, "refund_total": 9}
    returned["refund_tax"] = [{"id": tax, "refund_total": 1.71}]
    await create(profile, "refunds", parent_id=new, api_refund=False, line_items=[returned])
    (refund,) = await profile.run("refunds.list", since=order["date_created_gmt"])
    assert (refund["parent_id"], refund["amount"]) == (new, "10.71")
    assert await profile.run("refunds.list", since="2099-01-01T00:00:00Z") == []
    assert (await read(profile, "products", pot))["stock_quantity"] == 4
    for order_id, amount in ((new, 100), (9_999, 1)):
        wrong = {"parent_id": order_id, "api_refund": False, "amount": amount}
        assert (await outcome_of(profile, "refunds.create", values=wrong)).state == "FAILED"


@on_real
async def test_a_long_list_has_each_record_once(profile):
    for start in (0, 60):
        rates = [{"name": f"Rate {n}", "rate": "1"} for n in range(start, start + 60)]
        await profile.peer.server.call("POST", "/taxes/batch", create=rates)
    listed = [one["name"] for one in await profile.run("taxes.list")]
    assert listed == [f"Rate {n}" for n in range(120)]
