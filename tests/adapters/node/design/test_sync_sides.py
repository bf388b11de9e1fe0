"""Checking and planning an undeployed sync against a REST API that is wrong, down or slow."""

import asyncio

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from molecule.component.registry import built_in_components
from molecule.config import Limits
from molecule.definition.package import Deployed
from molecule.design.live import connections, sync_checks, sync_plans
from molecule.design.task_input import TaskInput
from molecule.model.sync.memory_store import MemoryLinkStore
from molecule.worker.security.credential_store import Credentials
from molecule.worker.services.plan_jobs import PlanJobs

PROCESS = """\
molecule: 2
process: p
trigger: {type: manual}
steps:
  - id: sync
    type: sync
    source: app
    target: app
    records:
      people:
        source: {list: /a, item: "/a/${id}", by: none}
        target: {list: /b, item: "/b/${id}", by: none}
        match: {email: email}
        fields: {name: name}
"""
NESTED = {"address": {"city": "Ulm"}, "tags": [{"label": "new"}], "boss": None}
PEOPLE = [{"id": n, "email": f"{n}@example.com", "name": "Ann", **NESTED} for n in range(2)]


@pytest.fixture
async def app():
    async def handle(request):
        server.seen.append(request.path)
        await server.is_open.wait()
        number = request.path[3:]
        status = server.statuses.pop() if server.statuses else 200
        body = PEOPLE[int(number)] | {"notes": ""} if number else PEOPLE
        return web.json_response(body, status=status)

    application = web.Application()
    application.router.add_get("/{rest:.*}", handle)
    async with TestServer(application) as server:
        server.seen, server.statuses, server.is_open = [], [], asyncio.Event()
        server.is_open.set()
        yield server
        server.is_open.set()


def draft(app, process=PROCESS, **arguments):
    files = {
        "processes/p.yaml": process,
        "connections/app.yaml": "connection: app\nconnector: http\n",
        "environments/dev.yaml": "environment: dev\nconnections:\n"
        f"  app: {{base_url: '{app.make_url('')}'}}\n",
    }
    encoded = {path: text.encode() for path, text in files.items()}
    deployed = Deployed("dev", b"", {})
    task = TaskInput(
        {"process": "p", **arguments}, encoded, deployed, built_in_components(), Limits()
    )
    return task, connections.DraftConnections(task, connections.LiveServices(Credentials()))


async def check(app, old="", new="", within_s=60):
    task, opened = draft(app, PROCESS.replace(old, new, 1), within_s=within_s)
    result = await sync_checks.check(task, opened)
    await opened.close()
    assert "Ann" not in str(result)
    return result["mistakes"], " ".join(result["warnings"])


async def test_a_wrong_key_is_a_mistake(app):
    assert await check(app) == ([], "")
    (mistake,), _ = await check(app, "by: none", "by: none, id: number")
    assert (mistake["line"], "`number`" in mistake["what"]) == (11, True)


@pytest.mark.parametrize(("field", "line"), [("name: nmae", 11), ("nmae: name", 12)])
async def test_a_mistyped_field_fails_the_deployment_and_the_plan(app, field, line):
    (mistake,), _ = await check(app, "name: name", field)
    assert (mistake["line"], "`nmae`; did you mean `name`?" in mistake["what"]) == (line, True)
    files = draft(app, PROCESS.replace("name: name", field), plan="")
    async with asyncio.TaskGroup() as group:
        jobs = PlanJobs(group, wait_s=60)
        view = await sync_plans.poll(*files, MemoryLinkStore(), jobs)
        jobs.close()
    assert ("`nmae`" in str(view["error"]), view["reports"]) == (True, [])


@pytest.mark.parametrize(
    "field",
    [
        "notes: notes",
        "address.city: 'address.zip ?? null'",
        "fax: {from: name, read: 'fax ?? null'}",
    ],
)
async def test_a_field_may_be_optional_or_absent_from_the_list(app, field):
    assert await check(app, "name: name", field) == ([], "")


@pytest.mark.parametrize(
    ("field", "line", "names"),
    [
        ("name: address.cty", 11, "`address.cty`; did you mean `address.city`?"),
        ("address.cty: name", 12, "`address.cty`; did you mean `address.city`?"),
        ("name: 'tags[0].lable'", 11, "`tags.lable`; did you mean `tags.label`?"),
        ("name: email.domain", 11, "`email.domain`"),
    ],
)
async def test_a_mistyped_nested_field_is_a_mistake(app, field, line, names):
    (mistake,), _ = await check(app, "name: name", field)
    assert (mistake["line"], names in mistake["what"]) == (line, True)


@pytest.mark.parametrize(
    ("old", "new", "warning"),
    [
        ("name: name", "name: boss.name", "`boss.name` was not checked"),
        ("{list: /b", "{headers: {X-Order: '${order_id}'}, list: /b", "request cannot be built"),
    ],
)
async def test_a_field_that_cannot_be_judged_warns(app, old, new, warning):
    mistakes, warnings = await check(app, old, new)
    assert (mistakes, warning in warnings) == ([], True)


async def test_a_field_of_on_create_that_no_record_shows_must_be_write_only(app):
    side = "{on_create: {knid: '1'}, %slist: /b"
    (mistake,), _ = await check(app, "{list: /b", side % "")
    assert "add `write_only: [knid]`" in mistake["what"]
    assert await check(app, "{list: /b", side % "write_only: [knid], ") == ([], "")


async def test_an_unpaged_list_of_a_usual_page_size_warns(app, monkeypatch):
    monkeypatch.setitem(globals(), "PEOPLE", [PEOPLE[0] | {"id": n} for n in range(25)])
    assert "if the server caps it" in (await check(app))[1]


async def test_a_side_that_is_down_or_silent_only_warns(app):
    app.statuses += [503] * 4
    mistakes, warnings = await check(app)
    assert (mistakes, "were not checked" in warnings) == ([], True)
    app.is_open.clear()
    mistakes, warnings = await check(app, within_s=0.05)
    assert (mistakes, "no response" in warnings) == ([], True)


async def test_a_plan_outlasts_its_requests_and_a_throttled_read(app):
    app.is_open.clear()
    app.statuses.append(429)
    async with asyncio.TaskGroup() as group:
        jobs = PlanJobs(group, wait_s=0.01)

        async def poll(plan):
            return dict(await sync_plans.poll(*draft(app, plan=plan), MemoryLinkStore(), jobs))

        view = await poll((await poll(""))["plan"])
        assert (view["finished"], jobs.running) == (False, 1)
        app.is_open.set()
        while not view["finished"]:
            view = await poll(view["plan"])
        jobs.close()
    assert (view["error"], view["reports"][0]["summary"]) == (None, "2 matched")
    assert (app.statuses, app.seen.count("/b/0")) == ([], 1)
