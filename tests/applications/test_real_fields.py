"""Each declared field of a real application can hold a value, and null clears an optional one."""

import asyncio
from datetime import UTC, datetime

import pytest

from molecule.connectors.http.sync.records import value_at
from molecule.definition.imported.profile_sections import fields_of
from tests.applications.added_profile import AddedProfile
from tests.applications.test_vendor_limits import Cursor

pytestmark = [pytest.mark.slow, pytest.mark.server, pytest.mark.soak]


def on(name):
    return pytest.mark.parametrize(
        "name", [pytest.param(name, marks=pytest.mark.xdist_group(name))]
    )


def raw(value):
    return value.get("raw") if isinstance(value, dict) else value


async def create(profile, record, number, **values):
    sample = profile.peer.samples[record]
    values = sample.values(number) | values
    (new,) = await profile.run(f"{record}.create", values, output="replace", **sample.params)
    return new["id"]


async def read(profile, record, record_id):
    params = profile.peer.samples[record].params
    return (await profile.run(f"{record}.get", record_id=record_id, **params))[0]


async def outcome_of(profile, operation, **settings):
    return await profile.load([profile.step(operation, **settings)], {}).outcome()


async def check_fields(profile, record, optional, *, fixed=None, unfilled=()):
    """Create a record that fills every field except `unfilled`, and then clear `optional`."""
    params, settings = profile.peer.samples[record].params, profile.file.records[record]
    record_id = await create(profile, record, 1, **optional, **(fixed or {}))
    readable = [name for name, one in fields_of(settings).items() if not one.get("write_only")]
    listed = {one["id"]: one for one in await profile.run(f"{record}.list", **params)}
    for shown in (await read(profile, record, record_id), listed[record_id]):
        empty = {name for name in readable if value_at(shown, name) in (None, "", [])}
        assert empty == set(unfilled), record
        assert {k: raw(shown[k]) for k in optional if k in shown} == {
            k: value for k, value in optional.items() if k in shown
        }
    nulls = {"values": dict.fromkeys(optional)}
    await profile.run(f"{record}.update", nulls, record_id=record_id, values="${values}", **params)
    shown = await read(profile, record, record_id)
    names = [settings.get("read_as", {}).get(name, name).partition(".")[0] for name in optional]
    assert not {name: shown[name] for name in names if raw(shown[name])}, record
    assert not any(isinstance(shown[name], dict) and "id" in shown[name] for name in names)
    return record_id


async def check_wrong_credential(profile, record, record_id):
    stranger = AddedProfile(profile.name, profile.peer, profile.peer.wrong_credentials())
    for action, settings in (
        ("list", {}),
        ("list", {"since": "2001-01-01T00:00:00Z"}),
        ("get", {"record_id": record_id + 1_000, "optional": True}),
    ):
        outcome = await outcome_of(stranger, f"{record}.{action}", **settings)
        assert "rejects the connection's credential" in outcome.error


@on("redmine")
async def test_redmine(profile):
    membership = {"user_id": 1, "role_ids": [3]}
    await profile.peer.server.call("POST", "/projects/1/memberships.json", membership=membership)
    optional = {"description": "Bolts", "due_date": "2099-03-01", "estimated_hours": 1.5}
    optional |= {"start_date": "2026-03-01", "assigned_to_id": 1}
    optional["parent_issue_id"] = await create(profile, "issues", 0)
    issue = await check_fields(profile, "issues", optional, unfilled=["closed_on"])
    await profile.run("issues.update", record_id=issue, values={"status_id": 5})
    assert "status_id" not in await read(profile, "issues", issue)
    assert (await read(profile, "issues", issue))["closed_on"]
    await check_fields(profile, "projects", {"description": "Steel", "parent_id": 1})
    await check_fields(profile, "time_entries", {"comments": "Visit"}, fixed={"issue_id": issue})
    await check_fields(profile, "versions", {"description": "Next", "due_date": "2099-03-01"})
    user = await read(profile, "users", await create(profile, "users", 1))
    declared = profile.file.records["users"]["fields"]
    assert [name for name in declared if user[name] is None] == ["last_login_on"]

    for subject in ("!important", "*", "a|b", "Größe 5"):
        issue = await create(profile, "issues", 2, subject=subject)
        found = await profile.run("issues.find", match={"subject": subject})
        assert [one["id"] for one in found] == [issue]
    assert await profile.run("projects.find", match={"identifier": "absent"}) == []
    await check_wrong_credential(profile, "issues", issue)


@on("redmine")
async def test_redmine_hours_are_added_exactly(profile):
    issue = await create(profile, "issues", 3)
    for hours in (0.7, 0.2):
        await create(profile, "time_entries", 3, issue_id=issue, hours=hours)
    lookup = {"query": {"issue_id": issue}, "rows": "all", "output": {"into": "times"}}
    total = "($sum(times.hours) ?? 0)"
    fields = {"hours": total, "amount": f"$round_half_up({total} * 87.35, 2)"}
    steps = [profile.step("time_entries.list", **lookup), {"id": "m", "type": "map", "to": fields}]
    assert (await profile.load(steps, {}).outcome()).values == [{"hours": 0.9, "amount": "78.62"}]


@on("redmine")
async def test_a_redmine_cursor_follows_the_spent_time(profile):
    issue = await create(profile, "issues", 4)
    await asyncio.sleep(2)  # The cursor moves past that issue's time, which has whole seconds.
    await create(profile, "issues", 5)
    cursor = Cursor(profile, "issues.list", cursor="updated_on", lookback="0s")
    before = {one["id"]: one["updated_on"] for one in await cursor.read()}
    await create(profile, "time_entries", 4, issue_id=issue, hours=1.5)
    changes = [(one["id"], one["spent_hours"], one["updated_on"]) for one in await cursor.read()]
    assert changes == [(issue, 1.5, before[issue])]


@on("wordpress")
async def test_wordpress(profile):
    category = await create(profile, "categories", 0)
    await check_fields(profile, "categories", {"description": "Leaves", "parent": category})
    tag = await check_fields(profile, "tags", {"description": "Leaves"})
    texts, unfilled = {"title": "Tea", "excerpt": "Green"}, ["featured_media"]
    page = {**texts, "parent": await create(profile, "pages", 0)}
    await check_fields(profile, "pages", page, fixed={"content": "Hot"}, unfilled=unfilled)
    post = {"content": "Hot", "excerpt": "Green", "tags": [tag], "categories": [category]}
    post_id = await check_fields(profile, "posts", post, unfilled=unfilled)
    reply = {"author_email": "a@example.com", "parent": await create(profile, "comments", 0)}
    await check_fields(profile, "comments", reply)
    await check_fields(profile, "users", {"first_name": "Ada", "last_name": "King"})

    await profile.run("posts.delete", record_id=post_id)
    change = {"record_id": post_id, "values": {"status": "publish"}}
    assert "there is no record" in (await outcome_of(profile, "posts.update", **change)).error
    assert post_id not in [one["id"] for one in await profile.peer.stored("posts")]
    await check_wrong_credential(profile, "posts", post_id)


@on("tryton")
async def test_tryton(profile):
    contacts = [{"type": "email", "value": "ada@example.com"}, {"type": "phone", "value": "+4722"}]
    fixed = {"contact_mechanisms": [["create", contacts]]}
    party = await check_fields(profile, "parties", {"name": "Ada"}, fixed=fixed)
    address = {"street": "Main 1", "postal_code": "0150", "city": "Oslo"}
    (address["country"],) = await profile.peer.server.call(
        "country.country.create", [{"name": "N"}]
    )
    await check_fields(profile, "addresses", address)
    price = {"list_price": "12.50"}
    await check_fields(profile, "products", price | {"description": "Zinc"})
    await check_fields(profile, "product_templates", price, fixed={"salable": True, "sale_uom": 1})
    sale = {"description": "Spring", "sale_date": "2026-03-01"}
    await check_fields(profile, "sales", sale, unfilled=["number"])
    line = {"description": "Bolts"}
    await check_fields(
        profile, "sale_lines", line, fixed={"unit": 1, "quantity": 2}, unfilled=["product"]
    )
    invoice = {"description": "March", "invoice_date": "2026-03-01"}
    await check_fields(profile, "invoices", invoice, unfilled=["number"])

    renamed = {"name": "Łódź 東京 😀"}
    await profile.run("parties.update", renamed, record_id=party)
    found = await profile.run("parties.find", renamed, match={"name": "${name}"})
    assert [one["id"] for one in found] == [party]
    changes = await profile.run("parties.list", cursor="write_date")
    assert max(changes, key=lambda one: one["write_date"])["id"] == party
    assert all(one["write_date"] for one in await profile.run("addresses.list"))


@on("tryton")
async def test_tryton_takes_a_quantity_that_was_calculated_exactly(profile):
    line = await create(profile, "sale_lines", 1, unit=1, quantity=7)
    sale = profile.peer.samples["sales"].values(2)
    new_line = {"description": "Copy", "unit": 1, "quantity": "${total}", "unit_price": "1.00"}
    steps = [
        profile.step("sale_lines.get", id="read", record_id=line),
        {"id": "row", "type": "map", "to": {"total": "quantity * 1.1 * 10"}},
        profile.step("sales.create", values=sale | {"lines": [["create", [new_line]]]}),
    ]
    assert not (await profile.load(steps, {}).outcome()).error
    (copy,) = await profile.run("sale_lines.find", match={"description": "Copy"})
    assert (copy["quantity"], copy["amount"]) == (77, "77.00")


@on("tryton")
async def test_a_tryton_line_gets_the_product_that_was_found(profile):
    tea = {"code": "TEA", "salable": True, "sale_uom": 1, "list_price": "1.50"}
    template = await create(profile, "product_templates", 0, **tea, products=[["create", [{}]]])
    await create(profile, "products", 0, template=template, suffix_code="-S", list_price="0.90")
    for code, price in (("TEA", "1.50"), ("TEA-S", "0.90")):
        line = {"product": "${found.id}", "unit": "${found.default_uom}", "quantity": 1}
        line["unit_price"] = "${found.list_price_used}"
        sale = profile.peer.samples["sales"].values(code) | {"lines": [["create", [line]]]}
        search = {"match": {"code": code}, "rows": "one", "output": {"into": "found"}}
        steps = [
            profile.step("products.find", id="find", **search),
            profile.step("sales.create", values=sale),
        ]
        assert not (await profile.load(steps, {}).outcome()).error
        (stored,) = await profile.peer.server.search(
            "sale.line", "product product.code unit_price", ["sale.reference", "=", f"N-{code}"]
        )
        assert (stored["product."]["code"], stored["unit_price"]["decimal"]) == (code, price)
        assert stored["product"] != template


@on("tryton")
async def test_a_change_of_a_tryton_template_is_a_change_of_its_products(profile):
    template = await create(profile, "product_templates", 0, list_price="1.50")
    product = await create(profile, "products", 0, template=template)
    await create(profile, "products", 1)
    await asyncio.sleep(1.1)  # The filter has whole seconds.
    since = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S")
    for values in ({"list_price": "2.50"}, {"active": False}):
        await profile.run("product_templates.update", values, record_id=template)
        (changed,) = await profile.run("products.list", since=f"{since}Z")
        assert (changed["id"], changed["template"], changed["active"]) == (product, template, True)
        assert (changed["list_price"], changed["list_price_used"]) == (None, "2.50")
        assert changed["write_date"] >= since
