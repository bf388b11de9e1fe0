"""The habits of the accounting, ERP and ticket applications that the shared suite leaves out."""

from dataclasses import replace

import pytest

from tests.applications import test_vendor_behavior
from tests.applications.added_profile import AddedProfile
from tests.applications.checks import RecordChecks
from tests.applications.mock_peer import Refusal
from tests.applications.test_vendor_behavior import outcome_of, two_records

pytestmark = pytest.mark.slow
add = test_vendor_behavior.add
SEARCHES = [
    ("xero", "contacts"),
    ("xero", "payments"),
    ("quickbooks", "customers"),
    ("netsuite", "customers"),
    ("netsuite", "invoices"),
    ("odoo", "contacts"),
    ("odoo", "invoices"),
    ("servicenow", "incidents"),
]


def lose_the_first_response(peer, method):
    """Apply the first write, and answer it as a proxy that has timed out."""
    handle, lost = peer.handle, []

    async def losing(request):
        response = await handle(request)
        if request.method == method and not lost:
            lost.append(request.path)
            raise Refusal(504, {})
        return response

    peer.handle = losing


@pytest.mark.parametrize(("name", "record"), SEARCHES)
async def test_a_search_outputs_only_its_record(add, name, record):
    profile, peer = await add(name)
    sample, (_, wanted) = peer.samples[record], two_records(peer, record)
    found = await profile.run(f"{record}.find", match={sample.key: wanted[sample.key]})
    assert [one[sample.id] for one in found] == [wanted[sample.id]]
    assert await profile.run(f"{record}.find", match={sample.key: "x' OR \"1\"='1^NQ\\"}) == []


@pytest.mark.parametrize(("name", "record"), [*SEARCHES, ("jira", "issues")])
async def test_since_lists_all_pages_of_later_changes(add, name, record):
    profile, peer = await add(name)
    sample = peer.samples[record]
    await peer.seed(record, [sample.values(n) for n in range(sample.count)])
    listed = await profile.run(f"{record}.list", since="2020-01-01T00:00:00Z", **sample.params)
    assert len(listed) == len(peer.tables[record])
    assert await profile.run(f"{record}.list", since="2200-01-01T00:00:00Z", **sample.params) == []


@pytest.mark.parametrize(("name", "record"), SEARCHES)
async def test_a_missing_record_is_null_if_optional(add, name, record):
    profile, _ = await add(name)
    assert await profile.run(f"{record}.get", record_id="404", optional=True) == [None]


@pytest.mark.parametrize(("name", "record"), [("xero", "items"), ("quickbooks", "items")])
async def test_a_refused_create_fails(add, name, record):
    profile, peer = await add(name)
    outcome = await outcome_of(profile, f"{record}.create", values="${$}")
    assert (outcome.state, peer.tables[record]) == ("FAILED", [])
    assert "missing" in outcome.error


async def test_xero_repeats_a_create_with_its_key(add):
    profile, peer = await add("xero")
    lose_the_first_response(peer, "PUT")
    (created,) = await profile.run("contacts.create", {"Name": "Ada"}, output="replace")
    assert [one["ContactID"] for one in peer.tables["contacts"]] == [created["ContactID"]]
    assert sum(one.startswith("PUT") for one in peer.requests) == 2
    assert await profile.run("organisations") == [
        {"tenantId": peer.answers["tenant"], "tenantName": "Demo"}
    ]


async def test_each_write_of_a_xero_sync_has_its_own_key(add, monkeypatch, tmp_path):
    profile, peer = await add("xero")
    await RecordChecks(profile, "items").check_sync(monkeypatch, tmp_path)
    keys = [one.partition("/api.xro")[0] for one in peer.by_key]
    assert len(keys) == len(set(keys)) == 2


async def test_quickbooks_refuses_an_outdated_version_and_runs_any_query(add):
    profile, peer = await add("quickbooks")
    await peer.seed("invoices", [{"DocNumber": str(n)} for n in range(25)])
    row = peer.update("invoices", peer.tables["invoices"][0], {"PrivateNote": "Theirs"})
    settings = {"record_id": row["Id"], "version": "0", "values": {"PrivateNote": "Ours"}}
    outcome = await outcome_of(profile, "invoices.update", **settings)
    assert "has changed" in outcome.error
    assert row["PrivateNote"] == "Theirs"
    statement = "SELECT * FROM Invoice ORDERBY MetaData.CreateTime"
    assert await profile.run("query", statement=statement) == peer.tables["invoices"]


def hide_the_eleventh(rows, start):
    """Swap two records for the later pages, so that they repeat the ninth."""
    return rows if start == 1 else [*rows[:8], rows[10], rows[9], rows[8], *rows[11:]]


@pytest.mark.parametrize("count", [11, 20, 25])
@pytest.mark.parametrize(
    ("operation", "settings"),
    [
        ("invoices.list", {}),
        ("invoices.list", {"since": "2020-01-01T00:00:00Z"}),
        ("query", {"statement": "SELECT * FROM Invoice ORDERBY MetaData.CreateTime"}),
    ],
)
async def test_a_quickbooks_list_fails_if_a_tie_hides_a_record(add, operation, settings, count):
    profile, peer = await add("quickbooks")
    numbers = [str(n) for n in range(count)]
    await peer.seed("invoices", [{"DocNumber": one} for one in numbers])
    assert [one["DocNumber"] for one in await profile.run(operation, **settings)] == numbers
    peer.order_ties = hide_the_eleventh
    outcome = await outcome_of(profile, operation, **settings)
    assert outcome.state == "FAILED"
    assert "the list is incomplete" in outcome.error


async def test_a_quickbooks_sync_does_not_miss_a_record_that_a_tie_hides(
    add, monkeypatch, tmp_path
):
    profile, peer = await add("quickbooks")
    numbers = [f"P-{n}" for n in range(25)]
    values = peer.samples["payments"].values
    await peer.seed("payments", [values(n) for n in range(25)])
    job, table = RecordChecks(profile, "payments").new_sync(monkeypatch, tmp_path)
    peer.order_ties = hide_the_eleventh
    with pytest.raises(AssertionError, match="the pages hold only 24 of 25 records"):
        await job.poll()
    # The order varies from now on, so a further pass finds the record.
    orders = iter([hide_the_eleventh] * 8)
    peer.order_ties = lambda rows, start: next(orders, lambda *_: rows)(rows, start)
    await job.poll()
    assert sorted(table.by("PaymentRefNum")) == sorted(numbers)
    assert [one["PaymentRefNum"] for one in peer.tables["payments"]] == numbers


async def test_netsuite_lists_past_the_limit_of_a_query(add):
    profile, peer = await add("netsuite")
    await peer.seed("customers", [{"companyName": f"C{n}"} for n in range(35)])
    statement = "SELECT companyname FROM customer WHERE companyname != ? ORDER BY id"
    rows = await profile.run("query", statement=statement, values=["C0"])
    assert rows == [{"companyname": f"C{n}"} for n in range(1, 35)]
    peer.results_max = 12
    listed = await profile.run("customers.list")
    assert [(one["companyName"], one["email"]) for one in listed] == [
        (f"C{n}", None) for n in range(35)
    ]


async def test_a_netsuite_query_has_null_for_its_empty_columns(add):
    profile, peer = await add("netsuite")
    await peer.seed("customers", [{"companyName": f"C{n}"} for n in range(35)])
    statement = "SELECT c.companyName, Email, phone AS tel FROM customer c WHERE id > ? ORDER BY id"
    rows = await profile.run("query", statement=statement, values=[0])
    assert rows == [{"companyname": f"C{n}", "email": None, "tel": None} for n in range(35)]
    await peer.seed("vendors", [{"companyName": "A"}, {"companyName": "B", "email": "b@b.example"}])
    rows = await profile.run("query", statement="SELECT * FROM vendor ORDER BY id")
    assert [one["email"] for one in rows] == [None, "b@b.example"]


async def test_netsuite_upserts_by_an_external_id(add):
    profile, peer = await add("netsuite")
    for email in ("old@example.com", "new@example.com"):
        await profile.run("upsert", record_type="vendor", external_id="V1", values={"email": email})
    assert [(x["externalId"], x["email"]) for x in peer.tables["vendors"]] == [("V1", email)]


async def test_a_netsuite_sync_copies_a_field_that_lists_lack(add, monkeypatch, tmp_path):
    profile, peer = await add("netsuite")
    checks = RecordChecks(profile, "customers")
    checks.sample = replace(
        checks.sample,
        values=lambda n: {"externalId": f"C{n}", "comments": "Old"},
        change={"comments": "New"},
        count=3,
    )
    await checks.check_sync(monkeypatch, tmp_path)
    assert [one["comments"] for one in peer.tables["customers"]].count("New") == 2


async def test_odoo_reads_false_as_null_except_in_a_boolean(add):
    profile, peer = await add("odoo")
    row, _ = two_records(peer, "contacts")
    (read,) = await profile.run("contacts.get", record_id=row["id"])
    assert (read["email"], read["is_company"], read["country_id"]) == (None, False, 5)
    assert len(await profile.run("contacts.list", domain=[["ref", "=", "C-1"]])) == 1
    order, other = two_records(peer, "sales_orders")
    call = {"model": "sale.order", "method": "action_confirm"}
    await profile.run("call", **call, arguments={"ids": [order["id"]]})
    assert (order["state"], other["state"]) == ("sale", False)


async def test_odoo_refuses_an_unknown_field_for_good(add):
    profile, _ = await add("odoo")
    outcome = await outcome_of(profile, "contacts.create", values={"name": "Ada", "nick": "A"})
    assert ("Invalid field" in outcome.error, outcome.state) == (True, "FAILED")


async def test_odoo_times_keep_their_instant(add):
    profile, peer = await add("odoo")
    values = peer.samples["sales_orders"].values(0) | {"date_order": "2026-07-01T00:30:00+02:00"}
    (new,) = await profile.run("sales_orders.create", values, output="replace")
    assert (await peer.stored("sales_orders"))[0]["date_order"] == "2026-06-30 22:30:00"
    (order,) = await profile.run("sales_orders.get", record_id=new["id"])
    assert order["date_order"] == "2026-06-30T22:30:00Z"


async def test_odoo_finds_the_variant_that_a_line_needs(add):
    profile, peer = await add("odoo")
    template = peer.insert("product_templates", {"name": "Tea", "default_code": "TEA"})["id"]
    variant = peer.insert("products", {"default_code": "TEA", "product_tmpl_id": template})["id"]
    (found,) = await profile.run("products.find", match={"default_code": "TEA"})
    assert (found["id"], found["product_tmpl_id"]) == (variant, template)


async def test_servicenow_clears_with_an_empty_string_and_runs_no_value(add):
    profile, peer = await add("servicenow")
    row, _ = two_records(peer, "incidents")
    await profile.run("incidents.update", record_id=row["sys_id"], values={"assigned_to": None})
    assert row["assigned_to"] == ""
    sent = len(peer.requests)
    outcome = await outcome_of(profile, "incidents.find", match={"number": "javascript:1"})
    assert "as a script" in outcome.error
    assert len(peer.requests) == sent


async def test_servicenow_lists_past_a_page_of_hidden_rows(add):
    profile, peer = await add("servicenow")
    peer.hidden = [{"sys_id": f"{n:032x}"} for n in range(25)]
    two_records(peer, "incidents")
    assert len(await profile.run("incidents.list")) == 2


async def test_jira_does_not_take_an_expired_token_for_an_empty_list(add):
    _, peer = await add("jira")
    profile = AddedProfile("jira", peer, peer.wrong_credentials())
    issue = {"project": "OPS", "record_id": peer.tables["issues"][0]["id"]}
    for operation, settings in (
        ("issues.list", {"project": "OPS"}),
        ("issues.list", {"project": "OPS", "since": "2026-03-01T00:00:00Z"}),
        ("issues.get", issue),
        ("issues.delete", issue),
        ("projects.list", {}),
        ("search", {"jql": 'project = "OPS" ORDER BY key'}),
    ):
        outcome = await outcome_of(profile, operation, **settings)
        assert "has rejected the credential" in outcome.error, operation
    assert len(peer.tables["issues"]) == 1


async def test_jira_lists_a_project_without_issues_as_empty(add):
    profile, peer = await add("jira")
    peer.tables["issues"].clear()
    assert await profile.run("issues.list", project="OPS") == []


async def test_jira_searches_and_moves_an_issue(add):
    profile, _ = await add("jira")
    (transition,) = await profile.run("transitions", issue="OPS-1")
    await profile.run("transition", issue="OPS-1", transition=int(transition["id"]))
    (issue,) = await profile.run("search", jql='project = "OPS" ORDER BY key')
    assert issue["fields"]["status"] == {"name": "Done"}
