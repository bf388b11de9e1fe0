"""The connector kit, `molecule.sdk.http`, with the classes that its guide shows."""

import asyncio
import re
from dataclasses import replace
from types import SimpleNamespace

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from molecule import sdk
from molecule.component.http.paging import perform_all
from molecule.component.registry import discover
from molecule.config import Limits
from molecule.connector_base.file.read import PART_BYTES
from molecule.definition import network_dependencies, package
from molecule.definition.process.parser import parse_process
from molecule.definition.resources import destinations
from molecule.definition.resources.build_results import Connection
from molecule.sdk import http, testing
from tests.components.guide import shown_files
from tests.tidy.source import ROOT

PAGE = "docs/extending/README.md"
BLOCKS = re.findall(r"```python\n(.*?)```", (ROOT / PAGE).read_text("utf-8"), re.DOTALL)
EXAMPLE = sdk.Example("{}")
json = web.json_response


def load(code):
    names = {"__name__": "molecule_desk", "sdk": sdk, "http": http}
    exec(code, names)
    return SimpleNamespace(**names)


GUIDE, SNIPPETS = load(BLOCKS[0]), load("\n".join(BLOCKS[1:]))


def registry_with(*classes):
    registry = discover(extensions=False)
    for cls in classes:
        registry.add(cls)
    return registry


@sdk.connector("desk", GUIDE.DESK)
class Desk(SNIPPETS.Desk):
    test_path = "/me"


def make_operation(base, request=None, fields="", **members):
    if request:
        members["prepare"] = lambda *_: request
    declare = sdk.operation("desk.it", base.spec("It.", example=EXAMPLE))
    registry = registry_with(Desk, declare(type("It", (base,), members)))
    step = f"{{id: it, type: desk.it, connection: c, {fields}}}"
    text = f"molecule: 2\nprocess: p\nsteps: [{step}]"
    parsed = parse_process(text.encode(), "p.yaml", registry, Limits())
    assert parsed.definition, "\n".join(map(str, parsed.findings))
    return parsed.definition.steps[0].component


class Api:
    """Returns `responses` in order, and records the requests."""

    def __init__(self):
        self.responses, self.paths, self.bodies = [], [], []

    async def respond(self, request):
        self.paths.append(request.raw_path)
        self.bodies.append(await request.content.read())
        return self.responses.pop(0)

    async def run(self, operation, value=None, **call):
        request = operation.prepare(testing.make_document(value or {}), testing.make_context())
        context = replace(testing.make_call(), **call)
        return await perform_all(operation, self.client, request, context, asyncio.sleep)


@pytest.fixture
async def api():
    fake = Api()
    async with RawTestServer(fake.respond) as server:
        settings = f"{{base_url: 'http://127.0.0.1:{server.port}/v1', response_bytes_max: 1000}}"
        fake.client = testing.make_client("desk", settings, registry=registry_with(Desk))
        await fake.client.open()
        yield fake
        await fake.client.close()


async def failure(awaitable):
    with pytest.raises(sdk.StepError) as raised:
        await awaitable
    return raised.value


def test_the_guide_connector_is_short_and_keeps_the_contract():
    assert len(BLOCKS[0].splitlines()) < 60
    registry = registry_with(GUIDE.Desk, GUIDE.Tickets, GUIDE.Remind)
    testing.check_contract(registry.connector("desk"), registry)
    for type_, effect in (("desk.tickets", sdk.Effect.PURE), ("desk.remind", sdk.Effect.ONCE)):
        component = registry.step(type_)
        testing.check_contract(component, registry)
        assert testing.make_step(component.spec.example.config, registry).effect is effect


A, B, GET = {"id": "a"}, {"id": "b"}, http.api_request("GET", "/t")


@pytest.mark.parametrize(
    ("paging", "pages", "queries"),
    [
        (http.Paging("link"), [[A], [B]], ["", "?p=2"]),
        (
            http.Paging("next", items="data", next="links.next"),
            [{"data": [A], "links": {"next": "t?n=2"}}, {"data": [B]}],
            ["", "?n=2"],
        ),
        (
            http.Paging("cursor", items="data", next="data[-1].id", more="more", parameter="after"),
            [{"data": [A], "more": True}, {"data": [B], "more": False}],
            ["", "?after=a"],
        ),
        (
            http.Paging("page", items="data"),
            [{"data": [A, B]}, {"data": []}, {"data": [A, B]}],
            ["?page=1", "?page=2", "?page=1"],
        ),
    ],
)
async def test_pagination(api, paging, pages, queries):
    api.responses = [json(pages[0], headers={"Link": "<t?p=2>; rel=next"})]
    api.responses += map(json, pages[1:])
    assert (await api.run(make_operation(http.PagedRead, GET, paging=paging))).values == (A, B)
    assert api.paths == [f"/v1/t{query}" for query in queries]


async def test_pagination_in_the_body(api):
    api.responses = [json([A, B]), json([B])]
    search = http.api_request("POST", "/t", body={"a": 1})
    paging = http.Paging("offset", parameter_in="body")
    assert (await api.run(make_operation(http.PagedRead, search, paging=paging))).values == (A, B)
    assert api.bodies == [b'{"a":1,"offset":0}', b'{"a":1,"offset":1}']


@pytest.mark.parametrize(("link", "code"), [("/v2/t", "page_elsewhere"), ("t", "pages_max")])
async def test_pagination_is_bounded(api, link, code):
    api.responses = [json([A], headers={"Link": f"<{link}>; rel=next"})]
    pages = make_operation(http.PagedRead, GET, "pages_max: 1", paging=http.Paging("link"))
    assert (await failure(api.run(pages))).error_code == code


@pytest.mark.parametrize(
    "paging", [http.Paging("cursor"), http.Paging("pages"), http.Paging("link", items="(")]
)
def test_invalid_paging_is_a_finding(paging):
    with pytest.raises(AssertionError, match=r"It\.paging is invalid: \S"):
        make_operation(http.PagedRead, GET, paging=paging)


@pytest.mark.parametrize("base", [http.Read, http.PagedRead, http.Write, http.Download])
async def test_the_client_explains_errors_and_fences_requests(api, base):
    api.responses = [json({"error": "quota"}, status=403)]
    operation = make_operation(base, GET, paging=http.Paging("link"))
    error = await failure(api.run(operation, keep=pytest.fail))
    assert (error.error_code, error.facts["retry_after_ms"]) == ("quota", 60_000)
    with pytest.raises(sdk.StaleToken):
        await api.run(operation, keep=pytest.fail, before_send=testing.Fence(down=True))
    assert len(api.paths) == 1


def test_values_cannot_change_a_request():
    query = {"q": ["a&b", True], "absent": None}
    request = http.api_request("GET", "/t/{id}", path_values={"id": "a/b?c"}, query=query)
    assert request.body["path"] == "/t/a%2Fb%3Fc?q=a%26b&q=true"
    for value in ("", "..", None, sdk.NOTHING, [1]):
        with pytest.raises(sdk.StepError):
            http.api_request("DELETE", "/t/{id}", path_values={"id": value})
    with pytest.raises(sdk.StepError):
        http.api_request("GET", "/t", headers={"A": "1\r\nB: 2"})


async def test_a_path_needs_its_slash(api):
    error = await failure(api.client.request("GET", "t", http.standalone_call()))
    assert "must start with /" in error.message


@pytest.mark.parametrize(("text", "result"), [("Saved", "Saved"), ("1" * 1001, None)], ids="ab")
async def test_an_unusable_response_fails_a_read_but_not_a_write(api, text, result):
    api.responses = [json(A), web.Response(text=text), web.Response(text=text)]
    read = make_operation(http.Read, GET)
    assert (await api.run(read)).values == (A,)
    await failure(api.run(read))
    write = make_operation(http.Write, http.api_request("POST", "/t", body=A))
    assert (await api.run(write)).values == (result,)


async def test_a_web_page_leaves_a_write_in_doubt(api):
    api.responses = [web.Response(text="<html>")]
    write = make_operation(http.Write, http.api_request("POST", "/t", body=A))
    assert (await failure(api.run(write))).error_class is sdk.ErrorClass.TRANSIENT_UNKNOWN


async def test_only_a_repeated_delete_accepts_404(api):
    api.responses = [json({}, status=404), json({}, status=404)]
    delete = make_operation(http.Write, http.api_request("DELETE", "/t/1"))
    assert (await failure(api.run(delete))).error_code == "http_404"
    assert "already deleted" in (await api.run(delete, may_repeat=True)).detail


async def test_large_content_streams_in_both_directions(api):
    content = b"x" * PART_BYTES + b"end"

    async def keep(part):
        return SimpleNamespace(size_bytes=len(part), content=part)

    async def fetch(reference):
        return reference.content

    api.responses = [web.Response(body=content), json({}), web.Response(body=b"small")]
    download = make_operation(http.Download, GET)
    (stored,) = (await api.run(download, keep=keep)).values
    assert [part.size_bytes for part in stored.parts] == [PART_BYTES, 3]
    upload = make_operation(http.Write, http.api_request("PUT", "/t", body=stored))
    await api.run(upload, fetch=fetch)
    assert api.bodies[1] == content
    assert (await api.run(download)).values == (b"small",)


async def test_batches_report_each_failed_record(api):
    upsert = make_operation(SNIPPETS.Upsert, batch_size=2)
    api.responses = [json([A, {"error": "taken"}]), json([A]), json([A])]
    reply = await api.run(upsert, [A, "no record", B, A])
    assert reply.values == (A, A)
    failed = [(each.position, each.code) for each in reply.failed_records]
    assert failed == [(1, "invalid_record"), (2, "rejected")]
    assert "1 results for 2 records" in (await failure(api.run(upsert, [A, B]))).message


async def test_schema_browsing(api):
    api.responses = [json(["ticket"]), json({"id": "number"})]
    assert (await api.run(make_operation(SNIPPETS.Schema))).values == ({"objects": ["ticket"]},)
    (ticket,) = (await api.run(make_operation(SNIPPETS.Schema, fields="object: ticket"))).values
    assert ticket == {"fields": [{"name": "id", "type": "number", "nullable": True, "key": False}]}


async def test_connection_test(api):
    api.responses = [json({}), json({}, status=401), json({}, status=404), web.Response(text="<p>")]
    assert (await api.client.test()).endswith("/v1/me")
    for code in ("credential", "http_404", "unreadable_response"):
        assert (await failure(api.client.test())).error_code == code


@pytest.mark.parametrize("uses_only_http", [True, False])
def test_destinations(uses_only_http, monkeypatch):
    monkeypatch.setattr(Desk, "uses_only_http", uses_only_http)
    urls = {"base_url": "https://desk.example.com", "token_url": "https://id.example.com/token"}
    spec = http.JsonApi.spec("A desk.", example=EXAMPLE, **urls)
    values = {name: field.default for name, field in spec.fields.items()}
    connection = Connection(
        name="c",
        connector=replace(registry_with(Desk).connector("desk"), spec=spec),
        config=sdk.Config(values | {"credential": "secret"}),
    )
    hosts = ["desk.example.com", "id.example.com"]
    listed = [each.name for each in destinations.of_connection(connection)]
    bound = [each.name for _, each in destinations.of_credentials(connection)]
    probed = [each.host for each in network_dependencies.of_connection("dev", connection).endpoints]
    expected = (hosts, hosts, hosts) if uses_only_http else (["desk"], [*hosts, "desk"], [])
    assert (listed, bound, probed) == expected


def test_pages_in_one_call_cannot_evade_a_rate():
    files = {
        path: text.replace("status: waiting", "effect: once").encode()
        for path, text in shown_files(PAGE).items()
        if path.endswith(".yaml")
    }
    built = package.build(files, "dev", registry_with(Desk, GUIDE.Tickets, GUIDE.Remind))
    assert "cannot be enforced" in str(built.findings)


@pytest.mark.parametrize(
    ("base", "fields"), [(http.Read, ""), (http.Write, "output: replace"), (http.Write, "")]
)
async def test_a_graphql_error_fails_the_step(api, base, fields):
    request = http.api_request("POST", "/graphql", body={"query": "{ ticket { id } }"})
    body = {"data": {"ticket": None}, "errors": [{"message": "Not found"}]}
    api.responses.append(json(body))
    running = api.run(make_operation(base, request, fields))
    assert (await failure(running)).error_code == "graphql_error"
