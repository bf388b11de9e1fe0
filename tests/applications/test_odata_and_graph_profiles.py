"""What the shared suite does not reach in the profiles for Microsoft's applications and S/4HANA."""

import pytest

from tests.applications.added_profile import AddedProfile, peer_class
from tests.applications.checks import ProfileSync, RecordChecks
from tests.applications.described_checks import database
from tests.applications.peers.microsoft_365 import SITE
from tests.applications.test_vendor_limits import Cursor

pytestmark = pytest.mark.slow
CENTRAL = pytest.mark.parametrize("name", ["business-central"])
GRAPH = pytest.mark.parametrize("name", ["microsoft-365"])


@pytest.fixture
async def profile(name, tmp_path):
    peer = peer_class(name)()
    async with peer.running(tmp_path):
        yield AddedProfile(name, peer)


@CENTRAL
async def test_blank_values_are_null(profile):
    row = profile.peer.insert("sales_orders", {"requestedDeliveryDate": "2026-03-01"})
    cleared = {"requestedDeliveryDate": None, "customerId": None, "currencyCode": None}
    await profile.run("sales_orders.update", cleared, record_id=row["id"])
    zeros = "00000000-0000-0000-0000-000000000000"
    assert [row[name] for name in cleared] == ["0001-01-01", zeros, ""]
    (read,) = await profile.run("sales_orders.get", record_id=row["id"])
    assert read.items() >= cleared.items()


@CENTRAL
async def test_documents_are_posted(profile):
    invoice, order = (profile.peer.insert(one, {}) for one in ("sales_invoices", "sales_orders"))
    await profile.run("post_invoice", record_id=invoice["id"])
    await profile.run("ship_and_invoice_order", record_id=order["id"])
    posted = [(one["status"], one.get("orderId")) for one in profile.peer.tables["sales_invoices"]]
    assert posted == [("Open", None), ("Open", order["id"])]


@CENTRAL
async def test_a_sync_decides_again_after_a_409(profile, monkeypatch, tmp_path):
    peer, api, edited = profile.peer, profile.peer.api, []

    async def edit_before_the_first_write(request, path):
        if request.method == "PATCH" and not edited:
            row = peer.find("customers", path.removeprefix("customers(id=").removesuffix(")"))
            edited.append(peer.update("customers", row, {"website": "example.com"}))
        return await api(request, path)

    monkeypatch.setattr(peer, "api", edit_before_the_first_write)
    await RecordChecks(profile, "customers").check_sync(monkeypatch, tmp_path)
    assert [(row["city"], row["website"]) for row in edited] == [("Oslo", "example.com")]


def old_items(profile):
    """Return two items, of which the first is older than any overlap."""
    items = [profile.peer.insert("items", {"number": one, "inventory": 7}) for one in "AB"]
    for day, item in enumerate(items, 1):
        item["lastModifiedDateTime"] = f"2020-01-0{day}T00:00:00Z"
    return items


@CENTRAL
@pytest.mark.parametrize(("select", "changes"), [([], [6]), (["id", "lastModifiedDateTime"], [])])
async def test_a_cursor_follows_the_stock_if_it_reads_it(profile, select, changes):
    pot, _ = old_items(profile)
    cursor = Cursor(profile, "items.list", cursor="lastModifiedDateTime", select=select)
    assert len(await cursor.read()) == 2
    pot["inventory"] = 6
    assert [one["inventory"] for one in await cursor.read()] == changes
    assert await cursor.read() == []


@CENTRAL
async def test_since_is_refused_if_the_process_uses_the_stock(profile):
    listing = profile.step("items.list", since="2026-01-01T00:00:00Z")
    profile.load([listing, {"id": "m", "type": "map", "to": {"a": "number"}}])
    with pytest.raises(AssertionError, match="would miss changes of `inventory`"):
        profile.load([listing, {"id": "m", "type": "map", "to": {"a": "inventory"}}])


@CENTRAL
async def test_a_sync_follows_the_stock(profile, monkeypatch, tmp_path):
    pot, _ = old_items(profile)
    table = database(tmp_path, "CREATE TABLE stock (id integer PRIMARY KEY, sku text, amount real)")
    record = {
        "source": {"record": "business-central.items"},
        "target": {"table": "stock", "key": "id"},
        "match": {"sku": "number"},
        "fields": {"amount": "inventory"},
    }
    sides = {"source": "business-central", "target": "table"}
    step = {"id": "sync", "type": "sync", **sides, "records": {"records": record}}
    job = ProfileSync(monkeypatch, profile, table, step)
    await job.agree()
    pot["inventory"] = 6
    await job.poll()
    assert table.rows("SELECT sku, amount FROM stock ORDER BY sku") == [("A", 6), ("B", 7)]


@pytest.mark.parametrize("name", ["s4hana"])
async def test_one_connection_writes_to_several_services(profile):
    items = [{"Material": "PART-1", "RequestedQuantity": 2.5}]
    order = {"SoldToParty": "1000001", "RequestedDeliveryDate": "2099-03-02", "to_Item": items}
    steps = [
        profile.step("products.create", id="product", values={"Product": "PART-1"}),
        profile.step("sales_orders.create", id="order", values=order, output="replace"),
        profile.step("sales_orders.get", record_id="${SalesOrder}", expand=["to_Item"]),
    ]
    outcome = await profile.load(steps, {}).outcome()
    assert outcome.state == "COMPLETED", outcome.error
    (read,) = outcome.values
    assert read["RequestedDeliveryDate"].startswith("2099-03-02")
    assert [float(item["RequestedQuantity"]) for item in read["to_Item"]] == [2.5]
    assert "PART-1" in [one["Product"] for one in await profile.peer.stored("products")]


@GRAPH
async def test_a_site_leads_to_its_lists(profile):
    (site,) = await profile.run("site", host="example.sharepoint.com", site_name="shop")
    assert await profile.run("lists", site=site["id"]) == [{"id": "parts"}]
    assert await profile.run("list_items.list", site=site["id"], list="parts") == []


@GRAPH
async def test_an_outdated_list_item_is_not_overwritten(profile):
    row = profile.peer.insert("list_items", {"Title": "New"})
    where = {"site": SITE, "list": "parts", "record_id": row["id"], "version": '"old"'}
    outcome = await profile.load(
        [profile.step("list_items.update", **where)], {"Title": "Old"}
    ).outcome()
    assert (outcome.state, row["Title"]) == ("FAILED", "New")


@GRAPH
async def test_all_members_are_read(profile):
    users = [profile.peer.insert("users", {}) for _ in range(25)]
    assert (
        await profile.run("group_members", group=profile.peer.insert("groups", {})["id"]) == users
    )


@GRAPH
async def test_a_searched_value_stays_text(profile):
    profile.peer.insert("users", {"mail": "a@example.com"})
    assert await profile.run("users.find", match={"mail": "x' or mail eq 'a@example.com"}) == []


@GRAPH
async def test_a_subscription_is_renewed(profile):
    await profile.run("renew_subscription", subscription="s1", expires="2026-03-04T10:00:00Z")
    assert profile.peer.subscription["expirationDateTime"] == "2026-03-04T10:00:00Z"


@GRAPH
async def test_generic_steps_read_a_sharepoint_list(profile):
    columns = [{"Title": f"Part {n}"} for n in range(25)]
    await profile.peer.seed("list_items", columns)
    read = {
        "id": "read",
        "type": "http.paginate",
        "connection": "microsoft-365",
        "path": f"/sites/{SITE}/lists/parts/items",
        "query": {"expand": "fields"},
        "by": "next",
        "next": "`@odata.nextLink`",
        "items": "value",
    }
    outcome = await profile.load([read, {"id": "row", "type": "map", "to": "fields"}], {}).outcome()
    assert [{"Title": one["Title"]} for one in outcome.values] == columns


@pytest.mark.parametrize("name", ["s4hana"])
@pytest.mark.parametrize(
    "service", ["../other", "/API_PRODUCT_SRV", "A?b=1", "https://example.com"]
)
async def test_a_service_must_be_below_the_base_url(profile, service):
    overrides = f"overrides: {{records: {{products: {{service: '{service}'}}}}}}\n"
    profile.files["connectors/s4hana.yaml"] += overrides
    with pytest.raises(Exception, match="service: must be a path below `base_url`"):
        profile.load([profile.step("products.list")], {})
