"""The operations, errors and deletions of single profiles, which the shared suite leaves out."""

import copy
from contextlib import AsyncExitStack, contextmanager
from dataclasses import replace

import pytest

from molecule.definition.syntax.findings import Findings
from tests.applications.added_profile import AddedProfile, peer_class
from tests.applications.checks import RecordChecks
from tests.applications.peers.slack import CHANNEL

pytestmark = pytest.mark.slow
WOOCOMMERCE_SEARCHES = ("products", "variations", "categories", "customers", "coupons")


@pytest.fixture
async def add(tmp_path):
    """Return a function that starts a peer, and returns the profile and the peer."""
    async with AsyncExitStack() as stack:

        async def start(name):
            peer = peer_class(name)()
            await stack.enter_async_context(peer.running(tmp_path))
            return AddedProfile(name, peer), peer

        yield start


async def outcome_of(profile, operation, **settings):
    return await profile.load([profile.step(operation, **settings)]).outcome()


def two_records(peer, record):
    return [peer.insert(record, peer.samples[record].values(n)) for n in range(2)]


@pytest.mark.parametrize(
    ("name", "record"),
    [
        *(("shopify", one) for one in ("products", "customers")),
        *(("stripe", one) for one in ("customers", "products")),
        *(("zendesk", one) for one in ("tickets", "users", "organizations", "groups")),
        *(("woocommerce", one) for one in (*WOOCOMMERCE_SEARCHES, "orders", "taxes")),
    ],
)
async def test_a_deleted_record_is_neither_listed_nor_found(add, name, record):
    profile, peer = await add(name)
    (deleted, kept), params = two_records(peer, record), peer.samples[record].params
    await profile.run(f"{record}.delete", record_id=deleted["id"], **params)
    assert [one["id"] for one in await profile.run(f"{record}.list", **params)] == [kept["id"]]
    read = await profile.run(f"{record}.get", record_id=deleted["id"], optional=True, **params)
    assert read == [None]
    before = copy.deepcopy(peer.tables)
    change = {"record_id": deleted["id"], "values": peer.samples[record].change}
    step = profile.step(f"{record}.update", **change, **params)
    assert (await profile.load([step], {}).outcome()).state == "FAILED"
    assert peer.tables == before


@pytest.mark.parametrize(
    ("name", "record", "field", "old"),
    [
        ("shopify", "products", "updatedAt", "2026-02-28T23:59:00Z"),
        ("shopify", "variants", "updatedAt", "2026-02-28T23:59:00Z"),
        ("shopify", "orders", "updatedAt", "2026-02-28T23:59:00Z"),
        ("shopify", "customers", "updatedAt", "2026-02-27T23:59:00Z"),
        ("woocommerce", "products", "date_modified_gmt", "2026-02-28T23:59:00"),
        ("woocommerce", "orders", "date_modified_gmt", "2026-02-28T23:59:00"),
        ("woocommerce", "coupons", "date_modified_gmt", "2026-02-28T23:59:00"),
    ],
)
async def test_since_lists_only_the_changes(add, name, record, field, old):
    profile, peer = await add(name)
    unchanged, changed = two_records(peer, record)
    unchanged[field], changed[field] = old, f"2026-03-01T00:01:00{old[19:]}"
    listed = await profile.run(f"{record}.list", since="2026-03-01T01:00:00+01:00")
    assert [one["id"] for one in listed] == [changed["id"]]


@pytest.mark.parametrize(
    ("name", "record"),
    [
        ("zendesk", "users"),
        *(("woocommerce", one) for one in WOOCOMMERCE_SEARCHES),
    ],
)
async def test_a_search_finds_one_record(add, name, record):
    profile, peer = await add(name)
    (_, wanted), sample = two_records(peer, record), peer.samples[record]
    match = {sample.key: wanted[sample.key]}
    found = await profile.run(f"{record}.find", match=match, **sample.params)
    assert [one["id"] for one in found] == [wanted["id"]]


async def test_a_search_by_an_undeclared_field_fails(add):
    profile, peer = await add("woocommerce")
    step = profile.step("products.find", match="${wanted}")
    outcome = await profile.load([step], {"wanted": {"sku": "L-1", "name": "Lamp"}}).outcome()
    assert (outcome.state, peer.requests) == ("FAILED", [])
    assert "cannot search by name, only by sku" in str(outcome.error)


async def test_a_sync_that_matches_by_another_field_does_not_search(add, monkeypatch, tmp_path):
    profile, peer = await add("woocommerce")
    checks = RecordChecks(profile, "products")
    checks.sample = replace(checks.sample, key="name", count=3)
    await checks.check_sync(monkeypatch, tmp_path)
    assert not [one for one in peer.requests if "sku=" in one]


async def test_shopify_user_errors_fail_a_write(add):
    profile, peer = await add("shopify")
    outcome = await outcome_of(profile, "products.create", values={"title": ""})
    assert (outcome.state, peer.tables["products"]) == ("FAILED", [])
    assert "A required value is blank" in str(outcome.error)


async def test_shopify_repeats_a_throttled_write_once_it_may(add):
    profile, peer = await add("shopify")
    peer.throttled = 1
    await profile.run("products.create", {"title": "Lamp"})
    assert [row["title"] for row in peer.tables["products"]] == ["Lamp"]


async def test_shopify_reads_every_line_of_an_order(add):
    profile, peer = await add("shopify")
    order = peer.insert("orders", {"lineItems": [{"sku": f"L-{n}"} for n in range(260)]})
    lines = await profile.run("order_lines", order=order["id"])
    assert [one["sku"] for one in lines] == [f"L-{n}" for n in range(260)]


OLD = {"createdAt": "2020-01-01T00:00:00Z"}


@pytest.mark.parametrize("settings", [{}, {"since": "2019-01-01T00:00:00Z"}])
async def test_shopify_orders_are_not_listed_without_the_old_ones(add, settings):
    profile, peer = await add("shopify")
    peer.scopes = ("read_orders",)
    peer.insert("orders", OLD), peer.insert("orders", {})
    outcome = await outcome_of(profile, "orders.list", **settings)
    assert outcome.state == "FAILED"
    assert "lacks the scope read_all_orders" in str(outcome.error)


async def test_a_hidden_shopify_order_is_not_missing(add):
    profile, peer = await add("shopify")
    assert await profile.run("orders.get", record_id="gid://x/1", optional=True) == [None]
    peer.scopes = ("read_orders",)
    old, new = peer.insert("orders", OLD), peer.insert("orders", {})
    outcome = await outcome_of(profile, "orders.get", record_id=old["id"], optional=True)
    assert outcome.state == "FAILED"
    assert "lacks the scope read_all_orders" in str(outcome.error)
    await profile.run("orders.update", {"note": "Ring"}, record_id=new["id"])
    (read,) = await profile.run("orders.get", record_id=new["id"])
    assert (read["note"], await profile.run("recent_orders")) == ("Ring", [read])


async def test_a_sync_stops_when_shopify_hides_old_orders(add, monkeypatch, tmp_path):
    profile, peer = await add("shopify")
    peer.insert("orders", {"poNumber": "PO-1", "note": "Old", **OLD})
    job, table = RecordChecks(profile, "orders").new_sync(monkeypatch, tmp_path)
    await job.agree()
    peer.scopes = ("read_orders",)
    with pytest.raises(AssertionError, match="lacks the scope read_all_orders"):
        await job.poll()
    assert list(table.by("poNumber")) == ["PO-1"]


@pytest.mark.parametrize(
    ("record", "problem"),
    [("customers", "only 25,000 of 25,001 items"), ("variants", "more than 25,000 variants")],
)
async def test_a_shopify_list_does_not_end_quietly_at_the_limit(add, record, problem):
    profile, peer = await add("shopify")
    peer.tables[record] = [{"id": f"gid://x/{n}"} for n in range(25_050)]
    outcome = await outcome_of(profile, f"{record}.list")
    assert outcome.state == "FAILED"
    assert problem in str(outcome.error)


async def test_a_handwritten_shopify_process_needs_no_profile(add):
    profile, peer = await add("shopify")
    products = [peer.insert("products", {"title": f"Lamp {n}"}) for n in range(260)]
    query = (
        "query($after: String) { products(first: 250, after: $after) "
        "{ nodes { id title } pageInfo { hasNextPage endCursor } } }"
    )
    step = {
        "id": "read",
        "type": "http.paginate",
        "connection": "shopify",
        "method": "POST",
        "path": "/graphql.json",
        "body": {"query": query},
        "by": "cursor",
        "parameter": "variables.after",
        "items": "data.products.nodes",
        "next": "data.products.pageInfo.endCursor",
        "more": "data.products.pageInfo.hasNextPage",
    }
    auth = (
        "type: oauth2.client_credentials, client: app-1, as: form, header: X-Shopify-Access-Token"
    )
    connection = f"connection: shopify\nconnector: http\noptions: {{auth: {{{auth}}}}}\n"
    profile.files = {"connections/shopify.yaml": connection}
    outcome = await profile.load([step]).outcome()
    assert outcome.values == [{"id": row["id"], "title": row["title"]} for row in products]


async def test_stripe_clears_a_field_and_a_list(add):
    profile, peer = await add("stripe")
    row, _ = two_records(peer, "products")
    values = {"description": None, "images": [], "active": False}
    await profile.run("products.update", {"new": values}, record_id=row["id"], values="${new}")
    assert {name: row[name] for name in values} == values


async def test_stripe_keeps_the_rest_of_an_address(add):
    profile, peer = await add("stripe")
    address = {"line1": "Kai 1", "city": "Oslo"}
    row = peer.insert(
        "customers", {"address": address, "shipping": {"name": "A", "address": address}}
    )
    moved = {"address": {"city": "Bergen"}}
    await profile.run("customers.update", moved | {"shipping": moved}, record_id=row["id"])
    expected = {"line1": "Kai 1", "city": "Bergen"}
    assert (row["address"], row["shipping"]) == (expected, {"name": "A", "address": expected})


async def test_stripe_keeps_a_list_of_one_item(add):
    profile, peer = await add("stripe")
    await profile.run("products.create", {"name": "Plan", "images": ["https://example.com/a"]})
    assert peer.tables["products"][0]["images"] == ["https://example.com/a"]


async def test_stripe_bills_and_refunds(add):
    profile, peer = await add("stripe")
    invoice = peer.insert("invoices", {"customer": "cus_1"})
    line = {"customer": "cus_1", "invoice": invoice["id"], "amount": 1250, "currency": "eur"}
    await profile.run("add_invoice_item", **line)
    await profile.run("finalize_invoice", invoice=invoice["id"])
    await profile.run("refund", payment_intent="pi_1", amount=250)
    (stored,) = await profile.run("invoice_lines", invoice=invoice["id"])
    assert (stored, invoice["status"]) == ({"id": stored["id"], **line}, "open")
    refunds = [(row["payment_intent"], row["amount"]) for row in peer.tables["refunds"]]
    assert refunds == [("pi_1", 250)]


async def test_stripe_lists_inactive_prices_on_request(add):
    profile, peer = await add("stripe")
    _, inactive = two_records(peer, "prices")
    inactive["active"] = False
    listed = await profile.run("prices.list", query={"active": False})
    assert [one["id"] for one in listed] == [inactive["id"]]


async def test_zendesk_adds_and_reads_comments(add):
    profile, peer = await add("zendesk")
    ticket, _ = two_records(peer, "tickets")
    await profile.run("tickets.update", {"comment": {"body": "Fixed."}}, record_id=ticket["id"])
    comments = await profile.run("ticket_comments", ticket=ticket["id"])
    assert [one["body"] for one in comments] == ["It does not start.", "Fixed."]


@pytest.fixture
async def lagging(add, monkeypatch, tmp_path):
    """Return Zendesk, the table of a sync with its tickets, and a function that polls."""
    profile, peer = await add("zendesk")
    peer.is_patient = False
    job, table = RecordChecks(profile, "tickets").new_sync(monkeypatch, tmp_path)

    async def poll(times=1):
        for _ in range(times):
            await job.poll()
            peer.now_s += 20

    await poll()
    return peer, table, poll


def tickets_of(peer):
    return sorted((row["external_id"], row["subject"]) for row in peer.tables["tickets"])


async def test_a_sync_gets_the_changes_that_zendesk_exports_late(lagging):
    peer, table, poll = lagging
    ticket = peer.insert("tickets", {"external_id": "a", "subject": "New"})
    await poll(3)
    assert not table.size()
    await poll(2)
    assert table.by("external_id")["a"]["subject"] == "New"
    peer.update("tickets", ticket, {"subject": "Edited"})
    await poll(5)
    assert (table.size(), table.by("external_id")["a"]["subject"]) == (1, "Edited")


@pytest.mark.parametrize("is_response_lost", [False, True])
async def test_a_sync_creates_a_zendesk_ticket_once(lagging, is_response_lost):
    peer, table, poll = lagging
    peer.loses_response = is_response_lost
    table.insert({"external_id": "a", "subject": "New"})
    await poll(8)
    assert (tickets_of(peer), table.size()) == ([("a", "New")], 1)


@pytest.mark.parametrize(("status", "age_s"), [("new", 0), ("closed", 3_600)])
async def test_a_sync_finds_a_zendesk_ticket_that_is_unexported_or_archived(
    add, monkeypatch, tmp_path, status, age_s
):
    profile, peer = await add("zendesk")
    job, table = RecordChecks(profile, "tickets").new_sync(monkeypatch, tmp_path, is_two_way=False)
    peer.is_patient = False
    peer.insert("tickets", {"external_id": "a", "subject": "New", "status": status})
    peer.now_s += age_s
    table.insert({"external_id": "a", "subject": "New"})
    await job.agree()
    assert tickets_of(peer) == [("a", "New")]


async def test_a_sync_that_could_double_an_unexported_zendesk_ticket_is_refused(
    add, monkeypatch, tmp_path
):
    profile, peer = await add("zendesk")
    checks = RecordChecks(profile, "tickets")
    checks.sample = replace(checks.sample, key="subject", change={"external_id": "b"})
    job, table = checks.new_sync(monkeypatch, tmp_path, is_two_way=False)
    table.insert({"external_id": "a", "subject": "A"})
    with pytest.raises(AssertionError, match="could create that record again"):
        await job.poll()
    # A stored version opens, and holds its creates back.
    monkeypatch.setattr(Findings, "admission", _ignoring_errors)
    await job.poll()
    assert ("could create that record again" in job.error, tickets_of(peer)) == (True, [])


@contextmanager
def _ignoring_errors(findings):
    count = len(findings.errors)
    yield
    del findings.errors[count:]


async def test_a_slack_error_fails_the_step(add):
    profile, _ = await add("slack")
    outcome = await outcome_of(profile, "messages.create", channel="C404", values={"text": "Hi"})
    assert outcome.state == "FAILED"
    assert "channel_not_found" in str(outcome.error)


async def test_a_slack_message_is_in_doubt_after_a_fatal_error(add):
    profile, peer = await add("slack")
    peer.fails_after_posting = True
    outcome = await outcome_of(profile, "messages.create", channel=CHANNEL, values={"text": "Hi"})
    assert (outcome.state, len(peer.tables["messages"])) == ("IN_DOUBT", 1)


async def test_slack_finds_a_user_and_renames_a_channel(add):
    profile, peer = await add("slack")
    (_, user), (channel, _) = two_records(peer, "users"), two_records(peer, "channels")
    assert await profile.run("find_user", email="u+1@example.com") == [user]
    await profile.run("rename_channel", channel=channel["id"], name="done")
    assert [row["name"] for row in peer.tables["channels"]] == ["done", "project-1"]


async def test_bamboohr_does_not_list_a_hidden_field_as_empty(add):
    profile, peer = await add("bamboohr")
    two_records(peer, "employees")
    peer.restricted = ("photoUrl", "workEmail")
    outcome = await outcome_of(profile, "employees.list")
    assert outcome.state == "FAILED"
    assert "the API key may not see workEmail" in str(outcome.error)


async def test_bamboohr_requests_and_approves_time_off(add):
    profile, peer = await add("bamboohr")
    days = {"start": "2026-07-06", "end": "2026-07-10"}
    await profile.run("request_time_off", employee=7, time_off_type=3, status="requested", **days)
    (row,) = peer.tables["time_off_requests"]
    await profile.run("decide_time_off", request=row["id"], status="approved")
    expected = {"employeeId": 7, "timeOffTypeId": 3, "status": {"status": "approved"}}
    assert row == {"id": row["id"], **expected, **days}
