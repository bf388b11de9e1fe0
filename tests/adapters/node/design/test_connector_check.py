"""`molecule connector check`, through a node's API, against mock applications."""

import asyncio
import json
from contextlib import nullcontext
from copy import deepcopy
from functools import partial
from types import SimpleNamespace

import pytest
from aiohttp import web

from molecule.cli import main
from molecule.cli.authoring.connectors.check import reads
from molecule.cli.client.options import CommonOptions
from molecule.design import tasks
from molecule.design.live.connections import LiveServices
from molecule.model.operations.declaration.base import ActionOperation
from molecule.node.design.connection_checks import ConnectionChecks
from molecule.node.design.live_tasks import LiveTasks
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.operation_handlers import find_handlers
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.security.credential_store import Credentials
from tests.applications.added_profile import AddedProfile, peer_class, real_peer_class
from tests.applications.mock_peer import MockPeer, Refusal
from tests.applications.test_real_applications import REAL, case

pytestmark = pytest.mark.slow

DESK = """\
protocol: http
records:
  tickets:
    list: /tickets
    item: /tickets/${id}
    items: tickets
    by: offset
    changes: /tickets?after=${since}
    changed: changed
    version: revision
    find: {fields: [subject], query: {subject: "${match.subject}"}}
    fields:
      id: integer
      subject: {type: string, required: true}
      queue: {type: string, required: true, write_only: true}
      changed: timestamptz
      due: date
  notes:
    list: /tickets/${parent}/notes
    by: none
webhooks: {changed: {auth: hmac, signature: x-signature}}
"""
ERP = """\
protocol: odata
records:
  tickets: {entity_set: Tickets, key: [id], changed: changed, fields: {subject: string}}
"""


class Desk(MockPeer):
    """Ignores the parameters that it does not know, and quotes a record in its errors."""

    count, status, subject = 250, 200, "private {} ${{x}}"

    async def handle(self, request):
        if request.headers.get("Authorization") != "Bearer right":
            raise Refusal(401, {"error": "unknown key"})
        rows = [
            {"id": 70_000 + n, "subject": self.subject.format(n), "revision": 1, "team": "private"}
            | {"changed": f"2026-03-01T10:{n // 60:02}:{n % 60:02}Z"}
            for n in range(self.count)
        ]
        query, (_, table, *rest) = request.query, request.path.split("/")
        if table == "me" or rest[1:] == ["notes"]:
            return rows[:1]
        if self.status != 200:
            raise Refusal(self.status)
        if table.startswith("Tickets"):
            return self._odata(request, rows)
        if table == "first":
            return rows[0]
        if table != "tickets":
            return web.json_response({"error": f"no {request.path_qs}"}, status=404)
        if rest:
            return rows[int(rest[0]) - 70_000]
        rows = [one for one in rows if one["changed"] >= query.get("after", "")]
        rows = [one for one in rows if query.get("subject", one["subject"]) == one["subject"]]
        start = int(query.get("offset", 0))
        return {"tickets": rows[start : start + 100], "total_count": len(rows)}

    def _odata(self, request, rows):
        if key := request.path.partition("(")[2]:
            return rows[int(key.strip(")'")) - 70_000]
        if condition := request.query.get("$filter"):
            name, operator, value = condition.strip("()").split(" ", 2)
            is_met = str.__ge__ if operator == "ge" else str.__eq__
            rows = [one for one in rows if is_met(one[name], value.strip("'"))]
        start = int(request.query.get("$skiptoken", 0))
        link = {"@odata.nextLink": str(request.url.update_query({"$skiptoken": start + 100}))}
        return {"value": rows[start : start + 100]} | (link if rows[start + 100 :] else {})


@pytest.fixture
async def check(api, gateway, tmp_path, monkeypatch, capsys):
    live = LiveTasks(
        WorkerTasks(api.site.ask_worker), api.site.deployed, api.site.tenants.gate.grants
    )
    handlers = find_handlers(ActionOperation, [ConnectionChecks(live, None)])
    gateway.service._actions.handlers |= handlers
    loop, folder = asyncio.get_running_loop(), tmp_path / "repository"

    def request(call):
        sent = api(f"{call.method} {call.path.removeprefix('/api/v1/')}", call.body)
        return SimpleNamespace(value=asyncio.run_coroutine_threadsafe(sent, loop).result())

    cluster, pauses = nullcontext(SimpleNamespace(request=request)), []
    monkeypatch.setattr(CommonOptions, "cluster", lambda _: cluster)
    monkeypatch.setattr(reads, "time", SimpleNamespace(monotonic=lambda: 0))
    monkeypatch.setattr(reads.polling, "pause", pauses.append)

    async def check(name, files, settings, secrets, *options):
        environment = {"environment": "dev", "connections": {name: settings}}
        for path, text in {**files, "environments/dev.yaml": json.dumps(environment)}.items():
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            (folder / path).write_text(text)
        vault = SimpleNamespace(unseal=lambda _, name, **label: secrets[name])
        services = LiveServices(Credentials(vault), {})
        stored = [
            w.SealedCredential(environment="dev", name=one, version=1, sealed=c.SealedValue())
            for one in secrets
        ]
        update = w.SealedCredentials(version=1, credentials=stored)
        services.credentials.put("dev", update.SerializeToString())
        monkeypatch.setattr(tasks, "run", partial(tasks.run, services=services))
        arguments = ["connector", "check", name, "-f", str(folder), "-o", "json", *options]
        code = await asyncio.to_thread(main.main, arguments)
        out, err = capsys.readouterr()
        rows = json.loads(out).get("items", []) if out else []
        return SimpleNamespace(code=code, rows=rows, text=out + err, pauses=pauses)

    return check


@pytest.fixture
async def desk(check, tmp_path):
    peer = Desk()

    async def run(change=None, *options, key="right", test=", test: /me", profile=DESK):
        overrides = f"overrides: {{records: {{tickets: {change}}}}}" if change else ""
        files = {
            "connectors/desk.yaml": profile + overrides,
            "connections/desk.yaml": "connection: desk\nrate: {limit: 30, per: 1m}\n"
            f"connector: {profile.split()[1]}\noptions: {{auth: {{type: bearer}}{test}}}\n",
        }
        settings = {"base_url": peer.url, "credential": "key", "tls": "off"}
        report = await check("desk", files, settings, {"key": key}, *options)
        assert "private" not in report.text
        assert "7019" not in report.text
        assert all(one.startswith(("GET ", "HEAD ")) for one in peer.requests)
        assert len(peer.requests) <= 11
        return report

    peer.check = run
    async with peer.running(tmp_path):
        yield peer


def rows_with(report, result, record="tickets"):
    rows = (one for one in report.rows if one["record"] in (record, ""))
    return {x["fact"]: f"{x['detail']}; {x['fix']}" for x in rows if x["result"] == result}


async def test_a_right_profile_holds_and_says_what_was_not_checked(desk):
    report = await desk.check()

    assert report.code == 0, report.text
    assert list(rows_with(report, "holds")) == [
        *("sign-in", "list", "paging", "ids", "get", "fields", "version", "changes", "find")
    ]
    skipped = rows_with(report, "not checked")
    assert list(skipped) == ["fields", "create, update", "webhooks"]
    assert "no record fills queue, due" in skipped["fields"]
    assert "--set notes.parent=VALUE" in rows_with(report, "not checked", "notes")["list"]
    assert report.pauses[:4] == [0, 2, 4, 2]


async def test_an_odata_profile_holds(desk):
    report = await desk.check(profile=ERP)

    assert list(rows_with(report, "holds")) == [
        *("sign-in", "list", "paging", "ids", "get", "fields", "changes", "find")
    ], report.text


async def test_a_wrong_entity_set_does_not_hold(desk):
    report = await desk.check("{entity_set: Issues}", profile=ERP)

    assert "404" in rows_with(report, "does not hold")["list"], report.text


@pytest.mark.parametrize(
    ("change", "fact", "text"),
    [
        ("{list: /issues}", "list", "tickets.list`"),
        ("{items: issues}", "list", "a list in tickets; change `overrides.records.tickets.items`"),
        ("{items: tickets.subject}", "list", "tickets.items`"),
        ("{parameter: skip}", "paging", "tickets.by`"),
        ("{by: page}", "paging", "tickets.by`"),
        ("{by: link}", "paging", "tickets.by`"),
        ("{by: none}", "paging", "tickets.by`"),
        ("{id: number}", "ids", "tickets.id`"),
        ("{id: team}", "ids", "tickets.id`"),
        ("{item: '/issues/${id}'}", "get", "tickets.item`"),
        ("{item: '/first/${id}'}", "get", "tickets.item`"),
        ("{fields: {subject: integer}}", "fields", "tickets.fields.subject`"),
        ("{fields: {changed: date}}", "fields", "tickets.fields.changed`"),
        ("{fields: {title: {required: true}}}", "fields", "tickets.fields.title`"),
        ("{version: etag}", "version", "tickets.version`"),
        ("{changes: '/tickets?since=${since}', changed: null}", "changes", "filter is ignored"),
        ("{changes: '/tickets?after=9${since}'}", "changes", "does not return that record"),
        ("{find: {query: {subject: null, q: '${match.subject}'}}}", "find", "it is ignored"),
        ("{find: {query: {subject: 'x${match.subject}'}}}", "find", "does not return"),
        ("{find: {path: /search}}", "find", "responded with 404"),
    ],
)
async def test_a_wrong_fact_does_not_hold_and_names_its_override(desk, change, fact, text):
    report = await desk.check(change)

    assert report.code == 1, report.text
    assert text in rows_with(report, "does not hold").get(fact, ""), report.text
    assert fact == "fields" or fact not in rows_with(report, "holds")


@pytest.mark.parametrize(
    ("count", "held"),
    [(0, []), (1, ["list", "ids", "get", "fields", "version", "changes"])],
)
async def test_nothing_holds_without_evidence(desk, count, held):
    desk.count = count

    report = await desk.check(test="")

    assert (report.code, list(rows_with(report, "holds"))) == (0, held), report.text


async def test_a_search_may_skip_words_of_one_character(desk):
    desk.count, desk.subject = 3, "private subject {}"

    exact = await desk.check()
    desk.requests.clear()
    loose = await desk.check("{find: {query: {subject: null, q: '${match.subject}'}}}")

    assert "find" in rows_with(exact, "holds"), exact.text
    assert loose.code == 0, loose.text
    assert "too alike" in rows_with(loose, "not checked")["find"]


async def test_a_refused_sign_in_ends_the_check(desk):
    report = await desk.check(key="wrong")

    assert (report.code, desk.requests) == (1, ["GET /me"])
    assert list(rows_with(report, "does not hold")) == ["sign-in"]


async def test_an_outage_fails_the_command_but_no_fact(desk):
    desk.status = 503

    report = await desk.check()

    assert (report.code, rows_with(report, "does not hold")) == (1, {})
    assert "is incomplete" in report.text


async def test_one_record_type_is_read_with_its_parameter(desk):
    report = await desk.check(None, "--record", "notes", "--set", "parent=5")

    assert (report.code, desk.requests) == (0, ["GET /me", "GET /tickets/5/notes"])


@pytest.mark.parametrize("options", [("--record", "ticket"), ("--set", "team=1")])
async def test_an_unknown_name_sends_nothing(desk, options):
    assert ((await desk.check(None, *options)).code, desk.requests) == (2, [])


async def test_a_read_that_is_declared_as_a_write_is_not_sent(desk):
    report = await desk.check(profile=DESK + "overrides: {tickets.get: {effect: once}}")

    assert "get" in rows_with(report, "not checked"), report.text
    assert not any(one.startswith("GET /tickets/") for one in desk.requests)


async def seeded(name, peer, numbers=()):
    for record, sample in peer.samples.items():
        await peer.seed(record, [sample.values(n) for n in numbers or range(sample.count)])
    return AddedProfile(name, peer)


async def assert_holds(check, profile):
    name, peer = profile.name, profile.peer
    options = [
        f"--set={record}.{key}={one if isinstance(one, str) else json.dumps(one)}"
        for record, sample in peer.samples.items()
        for key, one in sample.params.items()
    ]
    secrets = {f"{name}-{key}": one for key, one in peer.credentials.items()}
    report = await check(name, profile.files, profile.environment, secrets, *options)
    assert report.code == 0, [x for x in report.rows if x["fix"]] or report.text
    for record in profile.file.records:
        assert {"sign-in", "list", "ids"} <= rows_with(report, "holds", record).keys(), report.text


@pytest.mark.server
@pytest.mark.soak
@pytest.mark.parametrize("name", list(map(case, REAL)))
async def test_a_shipped_profile_holds_on_its_real_server(check, name, tmp_path):
    peer = real_peer_class(name)()
    async with peer.running(tmp_path):
        # Redmine leaves words of one character out of a search.
        await assert_holds(check, await seeded(name, peer, range(11, 14)))


@pytest.mark.parametrize(
    "name",
    [
        "bamboohr",
        "jira",
        "odoo",
        "servicenow",
        "shopify",
        "slack",
        "stripe",
        "woocommerce",
        "zendesk",
    ],
)
async def test_a_shipped_profile_holds_and_changes_nothing(check, name, tmp_path):
    peer = peer_class(name)()
    async with peer.running(tmp_path):
        profile = await seeded(name, peer)
        before = deepcopy(peer.tables)
        await assert_holds(check, profile)

    assert {table: rows for table, rows in peer.tables.items() if rows or table in before} == before
    reads = [one for one in peer.requests if not one.endswith("/fields_get")]
    assert len(reads) <= 2 + 9 * len(profile.file.records)
