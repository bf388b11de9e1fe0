"""The profiles give right results although their applications lag, rename or ignore something."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from tests.applications import test_vendor_behavior
from tests.applications.added_profile import AddedProfile
from tests.applications.checks import RecordChecks
from tests.applications.peers.slack import CHANNEL
from tests.applications.test_vendor_behavior import outcome_of, two_records

pytestmark = pytest.mark.slow
add = test_vendor_behavior.add


class Cursor:
    """Runs a list step repeatedly with one saved cursor."""

    def __init__(self, profile, operation, **settings):
        self._profile, self._step = profile, profile.step(operation, **settings)
        self._store, self._baselines = {}, {}

    async def read(self):
        load = self._profile.load([self._step])
        load.node.store, load.node.baselines = self._store, self._baselines
        outcome = await load.outcome()
        assert outcome.state == "COMPLETED", outcome.error
        return outcome.values


async def test_a_cancelled_servicenow_page_is_read_again(add, monkeypatch, tmp_path):
    profile, peer = await add("servicenow")
    await peer.seed("incidents", [peer.samples["incidents"].values(n) for n in range(25)])
    peer.cancelled_pages = 1
    listed = await profile.run("incidents.list")
    assert [one["sys_id"] for one in listed] == [x["sys_id"] for x in peer.tables["incidents"]]
    job, table = RecordChecks(profile, "incidents").new_sync(monkeypatch, tmp_path)
    peer.cancelled_pages = 1
    await job.poll()
    assert (peer.cancelled_pages, table.size()) == (0, 25)


async def test_a_jira_cursor_gets_a_change_that_the_search_shows_late(add):
    profile, peer = await add("jira")
    peer.tables["issues"].clear()
    late, early = two_records(peer, "issues")
    for row, seconds in ((late, 200), (early, 5)):
        at = datetime.now(UTC) - timedelta(seconds=seconds)
        row["fields"]["updated"] = f"{at:%Y-%m-%dT%H:%M:%S}.000+0000"
        peer.changed_ms[row["id"]] = at.timestamp() * 1_000
    cursor = Cursor(profile, "issues.list", project="OPS", cursor="fields.updated")
    peer.unindexed = {late["id"]}
    assert [one["id"] for one in await cursor.read()] == [early["id"]]
    peer.unindexed = set()
    assert [one["id"] for one in await cursor.read()] == [late["id"]]
    assert await cursor.read() == []


async def test_a_jira_service_account_uses_the_gateway(add):
    _, peer = await add("jira")
    peer.gateway = "/ex/jira/0b7c1d52-5f0e-4c7e-9d55-3f6f2a1c8e01"
    peer.answers = {**peer.answers, "address": f"https://api.atlassian.com{peer.gateway}"}
    assert len(await AddedProfile("jira", peer).run("issues.list", project="OPS")) == 1


@pytest.mark.parametrize(
    ("operation", "place"),
    [("append_rows", {"sheet": "Sheet1"}), ("write_range", {"range": "Sheet1!A1:C1"})],
)
async def test_decimals_reach_a_sheet_as_numbers(add, operation, place):
    profile, peer = await add("google-sheets")
    layout = {"kinds": {"total": "decimal", "long": "decimal"}}
    rows = [["${no}", "${total}", "${long}"]]
    steps = [
        {"id": "read", "type": "split", "format": "csv", "layout": layout},
        profile.step(operation, rows=rows, **place),
    ]
    for long, expected in (("5", 5), ("12345678901234567", "12345678901234567")):
        peer.sheets["Sheet1"] = []
        outcome = await profile.load(steps, f"no,total,long\n007,19.99,{long}\n").outcome()
        assert not outcome.error
        assert peer.sheets["Sheet1"] == [["007", 19.99, expected]]


@pytest.mark.parametrize("record", ["customers", "vendors", "items"])
async def test_an_inactive_quickbooks_record_is_not_doubled(add, monkeypatch, tmp_path, record):
    profile, peer = await add("quickbooks")
    sample, (inactive, _) = peer.samples[record], two_records(peer, record)
    name = inactive[sample.key]
    await profile.run(f"{record}.update", {"Active": False}, record_id=inactive["Id"])
    assert inactive[sample.key] == f"{name} (deleted)"
    (found,) = await profile.run(f"{record}.find", match={sample.key: name})
    assert (found["Id"], found[sample.key]) == (inactive["Id"], name)

    job, table = RecordChecks(profile, record).new_sync(monkeypatch, tmp_path, is_two_way=False)
    values = sample.values(0)
    table.insert(values | {"BillAddr.City": "Oslo"})
    await job.agree()
    assert len(peer.tables[record]) == 2

    await profile.run(f"{record}.update", {"Active": True, **sample.change}, record_id=found["Id"])
    assert inactive.items() >= {sample.key: name, "Active": True, **sample.change}.items()


async def test_zendesk_changes_the_primary_address_and_emails_no_user(add, monkeypatch, tmp_path):
    profile, peer = await add("zendesk")
    values = {"name": "Ada", "email": "old@example.com"}
    (user,) = await profile.run("users.create", values, output="replace")
    for name in ("Ada Berg", "Ada Dahl"):
        changed = {"name": name, "email": "new@example.com"}
        await profile.run("users.update", changed, record_id=user["id"])
        assert peer.find("users", user["id"]).items() >= changed.items()
    checks = RecordChecks(profile, "users")
    checks.sample = replace(checks.sample, change={"email": "moved@example.com"}, count=3)
    await checks.check_sync(monkeypatch, tmp_path)
    assert peer.emailed == []


async def test_a_refused_zendesk_address_names_the_written_part(add):
    profile, peer = await add("zendesk")
    user, _ = two_records(peer, "users")
    peer.further_addresses.append("taken@example.com")
    values = {"name": "Ada", "email": "taken@example.com"}
    outcome = await outcome_of(profile, "users.update", record_id=user["id"], values=values)
    assert (outcome.state, user["name"], user["email"]) == ("FAILED", "Ada", "u0@example.com")
    assert "422" in outcome.error


async def test_since_lists_only_the_changed_zendesk_users(add):
    profile, peer = await add("zendesk")
    two_records(peer, "users")
    peer.now_s += 3_600
    since = datetime.fromtimestamp(peer.now_s - 600, UTC).isoformat()
    changed, deleted = two_records(peer, "users")
    peer.update("users", deleted, {"active": False})
    assert [one["id"] for one in await profile.run("users.list", since=since)] == [changed["id"]]


async def test_a_sync_waits_for_entra_id_to_show_a_write(add, monkeypatch, tmp_path):
    profile, peer = await add("microsoft-365")
    peer.late_reads = 2
    checks = RecordChecks(profile, "groups")
    checks.sample = replace(checks.sample, count=3)
    await checks.check_sync(monkeypatch, tmp_path)


@pytest.mark.parametrize(("kind", "is_kept"), [("section", True), ("rich_text", False)])
async def test_a_new_slack_text_keeps_the_blocks(add, kind, is_kept):
    profile, peer = await add("slack")
    row = peer.insert("messages", {"text": "Old", "blocks": [{"type": kind}]})
    await profile.run("messages.update", {"text": "New"}, channel=CHANNEL, record_id=row["ts"])
    assert (row["text"], row["blocks"]) == ("New", [{"type": kind}] * is_kept)
    await profile.run("messages.update", {"blocks": []}, channel=CHANNEL, record_id=row["ts"])
    assert row["blocks"] == []


async def test_slack_reads_a_reply_and_asks_only_for_new_messages(add):
    profile, peer = await add("slack")
    first = peer.insert("messages", {"text": "Question"})
    reply = peer.insert("messages", {"text": "Answer", "thread_ts": first["ts"]})
    for row in (first, reply):
        (read,) = await profile.run("messages.get", channel=CHANNEL, record_id=row["ts"])
        assert read["text"] == row["text"]
    assert await profile.run("messages.list", channel=CHANNEL, since="2026-06-01T00:00:00Z") == []
    cursor = Cursor(profile, "messages.list", channel=CHANNEL, cursor="ts")
    assert [one["text"] for one in await cursor.read()] == ["Question"]
    peer.insert("messages", {"text": "News"})
    assert [one["text"] for one in await cursor.read()] == ["News"]
    assert "oldest=1767225599" in peer.requests[-1]


@pytest.mark.parametrize(
    ("name", "record", "field", "problem"),
    [
        ("xero", "contacts", "IsCustomer", "the field is read-only"),
        ("shopify", "orders", "name", "only a create can set this field"),
        ("shopify", "orders", "billingAddress", "only a create can set this field"),
    ],
)
async def test_an_impossible_update_is_refused_at_deployment(add, name, record, field, problem):
    profile, _ = await add(name)
    step = profile.step(f"{record}.update", record_id="1", values={field: "${new}"})
    with pytest.raises(AssertionError, match=problem):
        profile.load([step])


async def test_a_woocommerce_product_is_unchanged_although_its_related_products_vary(add):
    profile, peer = await add("woocommerce")
    peer.tables["products"].clear()
    product = peer.insert("products", {"sku": "POT", "related_ids": [3, 4]})
    cursor = Cursor(profile, "products.list", cursor="date_modified_gmt")
    assert [one["sku"] for one in await cursor.read()] == ["POT"]
    product["related_ids"] = [5, 3]
    assert await cursor.read() == []
