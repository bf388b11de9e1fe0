"""Running a draft's steps and triggers against real targets, and the switches that govern it."""

import base64
import json
import sqlite3
from contextlib import closing
from functools import partial

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from molecule.access.grants import Right
from molecule.cluster.views import outbound_views
from molecule.design import tasks
from molecule.design.live.connections import LiveServices
from molecule.model.errors import Unavailable
from molecule.model.operations import design
from molecule.model.schemas.access.environments import EnvironmentSwitches
from molecule.model.schemas.design.live_results import StepRun, TriggerSample
from molecule.model.settings.outbound_list import OutboundList
from molecule.node.access.api_call import ApiCall
from molecule.node.access.audit import event_fields
from molecule.node.actions.resources import outbound_lists
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.security.credential_store import Credentials
from tests.adapters.node.access.callers import user
from tests.adapters.node.one_node import WITHIN_S
from tests.connectors.profiles import erp

SECRET = "s3cret-key-of-the-shop"
POST = "{id: it, type: http.request, connection: shop, method: POST, path: /orders}"
GET = "{id: it, type: http.request, connection: shop, method: GET, path: '/items/${id}'}"


class PlainVault:
    def unseal(self, _sealed, **_label):
        return SECRET


def deliver(credentials, outbound=b"", version=1):
    key = w.SealedCredential(environment="dev", name="key", version=1, sealed=c.SealedValue())
    update = w.SealedCredentials(version=version, credentials=[key], outbound=outbound)
    credentials.put("dev", update.SerializeToString())


@pytest.fixture
def services(monkeypatch):
    services = LiveServices(Credentials(PlainVault()), {})
    deliver(services.credentials)
    monkeypatch.setattr(tasks, "run", partial(tasks.run, services=services))
    return services


@pytest.fixture
async def shop(services):
    seen = []

    async def handle(request):
        seen.append((request.method, request.path_qs, dict(request.headers), await request.text()))
        if request.path == "/v1/pages":
            page = int(request.query.get("page", 1))
            link = f'<{request.url.with_query(page=page + 1)}>; rel="next"'
            has_next = page < int(request.headers["X-Pages"])
            return web.json_response([{"page": page}], headers={"Link": link} if has_next else {})
        status = {"down": 503, "refuses": 400}.get(request.path.rpartition("/")[2], 200)
        body = {"path": request.path, "key": request.headers["X-API-Key"]}
        return web.json_response(body, status=status, headers={"Set-Cookie": "session=1"})

    application = web.Application()
    application.router.add_route("*", "/{rest:.*}", handle)
    async with TestServer(application) as server:
        server.seen = seen
        server.files = {
            "connections/shop.yaml": "connection: shop\nconnector: http\nauth: {type: api_key}\n",
            "environments/dev.yaml": "environment: dev\nconnections:\n"
            f"  shop: {{base_url: '{server.make_url('/v1')}', credential: key}}\n",
        }
        yield server


def draft(files, *steps, trigger="{type: manual}", documents=({"id": 1},)):
    text = f"molecule: 2\nprocess: p\ntrigger: {trigger}\nsteps: [{', '.join(steps)}]\n"
    files = files | {"processes/p.yaml": text}
    return {"environment": "dev", "process": "p", "files": files, "documents": list(documents)}


async def run_step(api, body, **options):
    model = None if "status" in options else StepRun
    return await api("POST draft-runs/step", body | {"step": "it"}, model=model, **options)


async def send(api, body, preview, **options):
    confirmed = body | {"step": "it", "confirmation": preview["confirmation"]}
    return await api("POST draft-runs/step/send", confirmed, **options)


async def replay(api, body, ran):
    outcome = await api("POST draft-runs", body | {"answers": ran["answers"]})
    assert outcome["state"] == "COMPLETED", outcome
    return outcome["result"]


async def create(api, kind="development"):
    body = {"environment": "dev", "kind": kind}
    return await api("POST environments", body, model=EnvironmentSwitches)


def local(connector, settings):
    return {
        "connections/here.yaml": f"connection: here\nconnector: {connector}\n",
        "environments/dev.yaml": f"environment: dev\nconnections: {{here: {settings}}}\n",
    }


async def test_a_read_is_pinned_without_secrets_before_anything_is_deployed(api, shop):
    body = draft(shop.files, GET, documents=[{"id": n} for n in range(22)])

    ran = await run_step(api, body)

    assert (ran["state"], ran["calls"], len(shop.seen)) == ("DONE", 20, 20)
    assert shop.seen[0][2]["X-API-Key"] == SECRET
    assert SECRET not in str(ran)
    assert "session=1" not in str(ran)
    paths = [each["path"] for each in await replay(api, body, ran)]
    assert paths == [f"/v1/items/{min(n, 19)}" for n in range(22)]
    assert "first 20 calls" in ran["notes"][0]


@pytest.mark.parametrize(("pages", "read"), [(3, 3), (50, 5)])
async def test_the_first_pages_replay_with_their_absolute_links(api, shop, pages, read):
    step = "{id: it, type: http.paginate, connection: shop, path: /pages, headers: {X-Pages: '%d'}}"
    body = draft(shop.files, step % pages)

    ran = await run_step(api, body)

    assert await replay(api, body, ran) == [{"page": n + 1} for n in range(read)]
    assert (len(shop.seen), bool(ran["notes"])) == (read, read < pages)


async def test_a_failed_read_is_reported_and_not_retried(api, shop):
    ran = await run_step(api, draft(shop.files, GET, documents=[{"id": "down"}]))

    assert (ran["state"], ran["answers"], len(shop.seen)) == ("FAILED", {}, 1)
    assert "503" in ran["error"]["message"]
    assert ran["response"]["status"] == 503
    assert SECRET not in str(ran)


async def test_a_page_without_the_expected_list_is_shown(api, shop):
    step = "{id: it, type: http.paginate, connection: shop, path: /items/1, items: absent}"

    ran = await run_step(api, draft(shop.files, step))

    assert (ran["state"], ran["response"]["status"]) == ("FAILED", 200)
    assert ran["response"]["body"]["path"] == "/v1/items/1"
    assert SECRET not in str(ran)


@pytest.mark.usefixtures("services")
async def test_long_queries_and_files_give_their_first_records(api, tmp_path):
    (tmp_path / "a.csv").write_text("n\n" + "".join(f"{n}\n" for n in range(50_000)))
    sqlite3.connect(tmp_path / "db").close()
    endless = "WITH RECURSIVE t(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM t) SELECT n FROM t"
    query = f"{{id: it, type: sql.query, connection: here, statement: '{endless}'}}"
    read = "{id: it, type: file.read, connection: here, path: a.csv, format: csv}"

    for body in (
        draft(local("sql", f"{{url: 'sqlite:///{tmp_path}/db'}}"), query),
        draft(local("file", f"{{root: '{tmp_path}'}}"), read),
    ):
        ran = await run_step(api, body)
        assert [int(row["n"]) for row in await replay(api, body, ran)] == list(range(100))
        assert "first 100 records" in ran["notes"][0]


@pytest.mark.usefixtures("services")
@pytest.mark.parametrize("more_rows", [1, 5_000])
async def test_a_read_names_the_rows_that_only_an_error_file_would_get(api, tmp_path, more_rows):
    (tmp_path / "a.csv").write_bytes(b"id,name\n1,Ada\n2,Bo,x\n" + b"3,Bo\n" * more_rows)
    read = "{id: it, type: file.read, connection: here, path: a.csv, format: csv}"
    report = "[{id: why, type: error.describe}, {id: skip, type: stop}]"
    rows = (
        "{id: rows, type: try, each: true, body: [{id: a, type: map, to: {a: id}}], "
        f"catch: [{{errors: [data], steps: {report}}}]}}"
    )

    ran = await run_step(api, draft(local("file", f"{{root: '{tmp_path}'}}"), read, rows))

    (unread,) = ran["unread_rows"]
    assert unread.startswith("a.csv:3: the row has 3 fields")


@pytest.mark.usefixtures("services")
async def test_a_trigger_sample_consumes_nothing(api, tmp_path):
    (tmp_path / "in").mkdir()
    (tmp_path / "in/a.csv").write_text("id,name\n1,Ada\n2,too,long\n3,Bo\n")
    with closing(sqlite3.connect(tmp_path / "db")) as db, db:
        db.executescript(
            "CREATE TABLE outbox (n INTEGER PRIMARY KEY); INSERT INTO outbox VALUES (7)"
        )
    after = "{completed: {move: done/}, failed: {move: failed/}}"

    async def sample(files, trigger):
        body = draft(files, "{id: a, type: map, to: {a: '1'}}", trigger=trigger)
        del body["documents"]
        return await api("POST draft-runs/trigger", body, model=TriggerSample)

    folder = local("file", f"{{root: '{tmp_path}/in'}}")
    watch = f"{{type: file.watch, connection: here, pattern: '*.%s', after: {after}}}"
    rows, none = await sample(folder, watch % "csv"), await sample(folder, watch % "txt")
    table = await sample(
        local("sql", f"{{url: 'sqlite:///{tmp_path}/db'}}"),
        "{type: sql.watch, connection: here, table: outbox, key: n}",
    )

    assert [row["name"] for row in rows["documents"]] == ["Ada", "Bo"]
    assert (rows["trigger"]["file"], rows["notes"][0][:7]) == ("a.csv", "a.csv:3")
    assert "no file in the folder matches *.txt" in none["error"]["message"]
    assert [path.name for path in (tmp_path / "in").iterdir()] == ["a.csv"]
    assert table["documents"] == [{"n": 7}]
    with closing(sqlite3.connect(tmp_path / "db")) as db:
        assert db.execute("SELECT * FROM outbox").fetchall() == [(7,)]


async def test_a_write_is_sent_once_and_exactly_as_it_was_shown(api, shop):
    await create(api)
    step = POST.replace("}", ", body: {id: '${id}', at: '${$now()}'}}")
    body = draft(shop.files, step, documents=[{"id": 1}, {"id": 2}])

    preview = await run_step(api, body)
    assert (preview["state"], preview["may_send"], shop.seen) == ("NEEDS_CONFIRMATION", True, [])
    sent = await send(api, body, preview, model=StepRun)
    await send(api, body, preview, status=409)

    (method, path, headers, content), shown = *shop.seen, preview["request"]
    assert (f"{method} {shop.make_url(path)}", content) == (shown["target"], shown["content"])
    assert shown["headers"].pop("X-API-Key") == "[credential key]"
    assert shown["headers"].items() <= headers.items()
    assert len(await replay(api, body, sent)) == 2
    again = (await run_step(api, body))["request"]["headers"]
    assert again["Idempotency-Key"] != headers["Idempotency-Key"]


@pytest.mark.usefixtures("services")
async def test_a_record_is_saved_only_after_a_confirmation(api):
    await create(api)
    step = (
        "{id: it, type: erp.orders.save, connection: erp, match: {number: '${id}'}, output: "
        "replace, values: {lines: [{product: {sku: TEA}}]}}"
    )
    async with erp.running() as server:
        files = {
            "connectors/erp.yaml": erp.PROFILE,
            "connections/erp.yaml": "connection: erp\nconnector: http\n",
            "environments/dev.yaml": "environment: dev\nconnections:\n"
            f"  erp: {{base_url: '{server.url}'}}\n",
        }
        body = draft(files, step)
        preview = await run_step(api, body)
        assert (preview["state"], server.requests) == ("NEEDS_CONFIRMATION", [])
        assert '"sku":"TEA"' in preview["request"]["content"]
        sent = await send(api, body, preview, model=StepRun)

    assert (server.rows("orders", "number"), len(server.rows("lines"))) == ([("1",)], 1)
    assert sent["documents"][0]["lines"][0]["product"] == server.tea
    assert len(await replay(api, body, sent)) == 1


@pytest.mark.usefixtures("services")
async def test_a_binary_file_is_written_as_it_was_shown(api, tmp_path):
    await create(api)
    step = "{id: it, type: file.write, connection: here, path: a.xlsx, format: excel}"
    body = draft(local("file", f"{{root: '{tmp_path}'}}"), step, documents=[[{"a": 1}, {"a": 2}]])

    preview = await run_step(api, body)
    assert not (tmp_path / "a.xlsx").exists()
    await send(api, body, preview)

    assert (tmp_path / "a.xlsx").read_bytes() == base64.b64decode(preview["request"]["content"])


async def test_an_imported_operation_is_read_with_its_connection(api, shop):
    parameter = {"name": "id", "in": "path", "required": True, "schema": {"type": "integer"}}
    get = {"operationId": "getItem", "parameters": [parameter], "responses": {"200": {}}}
    description = {"openapi": "3.0.0", "info": {}, "paths": {"/items/{id}": {"get": get}}}
    encoded = base64.b64encode(json.dumps(description).encode()).decode()
    imported = await api("POST connectors/import", {"name": "store", "base64": encoded})
    files = shop.files | {"connectors/store.yaml": imported["connector"]}
    body = draft(files, "{id: it, type: store.getItem, connection: shop, path_id: '${id}'}")

    ran = await run_step(api, body)

    assert [each["path"] for each in await replay(api, body, ran)] == ["/v1/items/1"]


async def test_a_changed_request_or_address_is_not_sent(api, shop):
    await create(api)
    body = draft(shop.files, POST)
    moved = {path: text.replace("/v1", "/v2") for path, text in body["files"].items()}

    for change in ({"documents": [{"id": 2}]}, {"files": moved}):
        refusal = await send(api, body | change, await run_step(api, body), status=400)
        assert "nothing was sent" in str(refusal)
    assert shop.seen == []


async def test_a_write_is_never_retried(api, shop, monkeypatch):
    await create(api)
    body = draft(shop.files, POST.replace("POST", "PUT").replace("/orders", "/down"))
    assert (await send(api, body, await run_step(api, body)))["state"] == "IN_DOUBT"
    preview, run = await run_step(api, body), tasks.run

    async def dies_after_sending(*arguments):
        await run(*arguments)
        raise Unavailable("the worker exited")

    monkeypatch.setattr(tasks, "run", dies_after_sending)
    lost = await send(api, body, preview, status=504)

    assert (len(shop.seen), "may have been sent" in str(lost)) == (2, True)


async def test_a_draft_cannot_allow_its_own_writes(api, shop):
    await create(api, "production")
    files = dict(shop.files)
    files["environments/dev.yaml"] += "draft_writes: on\n"
    body = draft(files, POST.replace("}", ", effect: pure}"))

    preview = await run_step(api, body)
    await send(api, body, preview, status=409)

    assert (preview["state"], preview["may_send"], shop.seen) == ("NEEDS_CONFIRMATION", False, [])


async def test_a_caller_needs_what_deploying_the_draft_needs(api, shop):
    body = draft(shop.files, GET)
    await api.site.apply_files(body["files"])
    own = draft({}, GET)
    moved = body | {"files": {p: t.replace("/v1", "/v2") for p, t in body["files"].items()}}
    only_p = user("designer", "dev", "p")
    with_shop = user("designer", "dev", "p", Right(("connection.use",), "dev", "shop"))
    blind = user("deployer", "dev", "*", Right(("process.design",)))

    for actor, request in [(only_p, own), (with_shop, moved), (blind, own)]:
        await run_step(api, request, actor=actor, status=403)
    await run_step(api, own, actor=user("designer", "test"), status=403)
    assert shop.seen == []
    assert (await run_step(api, own, actor=with_shop))["state"] == "DONE"
    await api("POST environments/dev/promotion-rule", {"approval": True})
    await run_step(api, own, status=409)
    assert len(shop.seen) == 1


async def test_the_allow_list_and_a_pause_stop_a_read(api, shop, services):
    body = draft(shop.files, GET)
    services.paused["dev/shop"] = True
    paused = await run_step(api, body)
    services.paused.clear()
    nothing = outbound_lists._LISTS.put("dev", OutboundList())
    await api.site.records.commit(user("admin"), [nothing], within_s=WITHIN_S)
    deliver(services.credentials, outbound_views.stored_list(api.node.state, "dev"), version=2)

    refused = await run_step(api, body)

    assert (paused["error"]["code"], shop.seen) == ("paused", [])
    assert "allow list" in refused["error"]["message"]


def test_the_audit_log_names_the_step_and_its_destination():
    arguments = {"environment": "dev", "options": {"step": "it", "documents": ["private"]}}
    call = ApiCall(design.RUN_STEP, "dev/p", arguments, d.Credentials())
    view = {"state": "DONE", "error": None, "destinations": ["shop:443"]}

    event = event_fields.describe(call, user("designer"), "dev")

    assert event_fields.is_change(call)
    assert (event.action, dict(event.details)) == ("draft.run_step", {"step": "it"})
    assert event_fields.result_details(call, view) == {"destinations": "shop:443", "result": "done"}


async def test_switches_are_settings_that_deployments_keep_and_exports_show(api, shop):
    created = await create(api)
    await api("POST environments", {"environment": "dev", "kind": "production"}, status=409)
    await api("POST environments", {"environment": "a/b", "kind": "production"}, status=400)
    files = draft(shop.files, GET)["files"]
    await api("POST apply?environment=dev&process=p", {"files": files})

    assert created["record_documents"]
    assert created["draft_writes"]
    assert await api("GET environments/dev/switches") == created
    exported = (await api("GET environments/dev/files"))["files"]
    await api.site.apply_files(exported)
    assert await api("GET environments/dev/switches") == created
    changed = await api("POST environments/dev/switches", {"draft_writes": False})
    assert changed == created | {"draft_writes": False}
    await api("POST environments/dev/promotion-rule", {"approval": True})
    await api("POST environments/dev/switches", {"draft_writes": True}, status=409)
    assert await api("GET environments/dev/switches") == changed
