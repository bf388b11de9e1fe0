"""What an import proposes, what confirming changes, and the sign-in that it keeps."""

import json
from pathlib import Path

import pytest
import yaml

from molecule.cli import main
from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from molecule.definition.imported import confirmations, connector_file, file_writer
from molecule.definition.imported.components import ImportedConnectors
from molecule.model.effect import Effect
from molecule.model.errors import StepError
from molecule.sdk.testing.builders import (
    installed_components,
    make_call,
    make_context,
    make_document,
)
from tests.connectors.openapi import shop
from tests.fakes.scripted_http import serving

TEXT, NUMBER, FLAG = ({"type": name} for name in ("string", "integer", "boolean"))
LIST = {"type": "array", "items": {"type": "object"}}
ROWS = [{"id": number} for number in range(5)]
CODE_FLOW = {
    "type": "oauth2",
    "flows": {
        "authorizationCode": {
            "authorizationUrl": "https://id.example.com/authorize",
            "tokenUrl": "/token",
            "scopes": dict.fromkeys(("read", "write", "admin", "offline_access"), ""),
        }
    },
}


def record(**properties):
    return {"type": "object", "properties": properties}


def operation(name, output, query=None, body=None, scope="read"):
    parameters = [{"name": k, "in": "query", "schema": v} for k, v in (query or {}).items()]
    return {
        "operationId": name,
        "security": [{"login": [scope]}],
        "parameters": [*parameters, {"name": "X-Tenant", "in": "header", "required": True}],
        "responses": {"200": {"content": {"application/json": {"schema": output}}}},
        **({"requestBody": {"content": {"application/json": {"schema": body}}}} if body else {}),
    }


PAGE = record(errors=LIST, orders=LIST, cursor=TEXT)
PATHS = {
    "/orders": {
        "get": operation("listOrders", PAGE, {"cursor": TEXT, "limit": NUMBER, "page": NUMBER}),
        "post": operation("createOrder", PAGE, body=record(sku=TEXT), scope="write"),
    },
    "/orders/search": {"post": operation("searchOrders", PAGE, body=record(q=TEXT, cursor=TEXT))},
}


def description(paths=PATHS, **schemes):
    return json.dumps(
        {
            "openapi": "3.0.3",
            "servers": [{"url": "https://api.example.com"}],
            "components": {"securitySchemes": schemes or {"login": CODE_FLOW}},
            "paths": paths,
        }
    )


def imported(*confirm, **options):
    return shop.imported(description(), confirm=confirm, **options)


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("api.json").write_text(description())

    def run(*arguments, code=0):
        assert main.main(["connector", "import", "api.json", "--name", "shop", *arguments]) == code
        return "".join(capsys.readouterr())

    return run


@pytest.fixture
async def server():
    async with serving() as server:
        server.seen = []

        def answer(request, body):
            sent = {**request.query, **(json.loads(body) if body else {})}
            server.seen.append(sent)
            start = int(sent.get("cursor", 2 * (int(sent.get("page", 1)) - 1)))
            following = {"cursor": str(start + 2)} if start + 2 < len(ROWS) else {}
            return {"orders": ROWS[start : start + 2], **following}

        server.answer = answer
        yield server


async def outputs(server, step, file, value=None):
    client = await server.connect()
    component = shop.make_step(f"X-Tenant: a, {step}", file).component
    request, values = component.prepare(make_document(value or {}), make_context()), []
    while request is not None:
        reply = await component.perform(client, request, make_call())
        values, request = [*values, *reply.values], reply.next_request
    return values


def advice(step, file):
    files = shop.repository(f"X-Tenant: a, {step}", file)
    files["environments/dev.yaml"] += b"\nstrict: true\n"
    files["processes/p.yaml"] += b"owner: sales\n"
    result = lint(files, installed_components(), Limits())
    assert not result.faults
    assert not result.warnings
    return [one.hint for one in result.suggestions if "only the first one" in one.what]


@pytest.mark.parametrize(
    ("query", "output", "paging"),
    [
        ({"page": NUMBER}, LIST, {"by": "page", "parameter": "page"}),
        (
            {"page": {**NUMBER, "description": "Zero-based index."}},
            record(warnings=LIST, things=LIST, tags=LIST),
            {"by": "page", "parameter": "page", "first": 0, "items": "things"},
        ),
        (
            {"offset": NUMBER, "marker": TEXT},
            {
                **record(data=LIST, offset=NUMBER, next_marker=TEXT, total=NUMBER),
                "required": ["total"],
            },
            {"by": "offset", "parameter": "offset", "items": "data", "total": "total"},
        ),
        (
            {"offset": TEXT},
            record(data=LIST, offset=TEXT, next_page=record(offset=TEXT), total=NUMBER),
            {"by": "cursor", "parameter": "offset", "next": "next_page.offset", "items": "data"},
        ),
        (
            {"starting_after": TEXT},
            record(data=LIST, has_more=FLAG),
            {"by": "cursor", "parameter": "starting_after", "next": "data[-1].id"}
            | {"items": "data", "more": "has_more"},
        ),
        (
            {},
            record(value=LIST, **{"@odata.nextLink": TEXT}),
            {"by": "next", "next": "`@odata.nextLink`", "items": "value"},
        ),
        ({"pageToken": TEXT}, record(data=LIST, pageToken=TEXT), None),
        ({"offset": NUMBER}, record(id=TEXT, lines=LIST), None),
        ({"page": NUMBER}, record(cats=LIST, dogs=LIST), None),
        ({"limit": NUMBER}, LIST, None),
    ],
)
def test_paging_is_proposed_from_inputs_and_output(query, output, paging):
    paths = {"/things": {"get": operation("it", output, query)}}
    proposal = shop.imported(description(paths)).proposals.get("it")
    assert (proposal and proposal.paging) == paging


@pytest.mark.parametrize("location", ["query", "body"])
@pytest.mark.parametrize(
    ("stated", "first"),
    [
        ({"default": 0}, 0),
        ({"type": "string", "default": "0"}, 0),
        ({"minimum": 0}, 0),
        ({"minimum": 0, "exclusiveMinimum": True}, 1),
        ({"minimum": 0, "default": 1}, 1),
        ({"minimum": 1, "default": 0}, 1),
        ({"description": "The page. Numbers start at 0."}, 0),
        ({"default": 10}, None),
        ({}, None),
    ],
)
def test_the_first_page_is_taken_from_the_description_or_shown_as_unknown(location, stated, first):
    search = operation("search", LIST, body=record(page=NUMBER | stated))
    methods = {"query": {"get": operation("search", LIST, {"page": NUMBER | stated})}}
    paths = {"/things": methods.get(location, {"post": search})}
    proposal = shop.imported(description(paths)).proposals["search"]
    assert proposal.paging.get("first") == first
    assert ("does not say where pages start" in confirmations.describe(proposal)) == (first is None)


async def test_an_api_that_counts_from_zero_gives_all_its_items(server):
    server.answer = lambda request, _: ROWS[2 * int(request.query["page"]) :][:2]
    paths = {"/things": {"get": operation("list", LIST, {"page": NUMBER | {"default": 0}})}}
    file = shop.imported(description(paths), confirm=("list",)).file
    assert await outputs(server, "type: shop.list", file) == ROWS


@pytest.mark.parametrize("first", [0, 1])
async def test_an_unknown_first_page_must_be_stated(server, first):
    server.answer = lambda request, _: ROWS[2 * (int(request.query["page"]) - first) :][:2]
    text = description({"/things": {"get": operation("list", LIST, {"page": NUMBER})}})
    assert "`paginate_first: 0` or `1`" in advice("type: shop.list", shop.imported(text).file)[0]
    file = shop.imported(text, confirm=("list",)).file
    (finding,) = shop.build("type: shop.list, X-Tenant: a", file).findings
    assert "does not state the number of the first page" in finding.what
    for own in ("paginate: page", "paginate: none", "page: 3"):
        assert not shop.build(f"type: shop.list, X-Tenant: a, {own}", file).findings
    assert await outputs(server, f"type: shop.list, paginate_first: {first}", file) == ROWS

    data = file.plain()
    data["overrides"]["list"]["paging"]["first"] = first
    stated = connector_file.read(file_writer.to_yaml(data).encode())
    file = shop.imported(text, previous=stated, confirm=("list",)).file
    assert await outputs(server, "type: shop.list", file) == ROWS


@pytest.mark.parametrize(
    ("name", "body", "only_reads"),
    [
        ("BatchRetrieveOrders", record(), True),
        ("getOrCreateOrder", record(), False),
        ("createList", record(), False),
        ("queryOrders", record(idempotency_key=TEXT), False),
    ],
)
def test_a_post_is_proposed_as_a_read_by_its_name(name, body, only_reads):
    result = shop.imported(description({"/x": {"post": operation(name, PAGE, body=body)}}))
    assert (name in result.proposals) is only_reads
    assert result.file.operation(name).effect is Effect.ONCE


async def test_a_list_is_paged_only_after_confirmation(server):
    first_page = [{"orders": ROWS[:2], "cursor": "2"}]
    assert (
        await outputs(server, "type: shop.listOrders, paginate: none", imported().file)
        == first_page
    )
    file = imported("list*").file
    assert await outputs(server, "type: shop.listOrders, paginate: none", file) == first_page
    assert await outputs(server, "type: shop.listOrders, cursor: '4'", file) == [
        {"orders": ROWS[4:]}
    ]
    server.seen.clear()
    assert await outputs(server, "type: shop.listOrders, limit: 2", file) == ROWS
    assert [one.get("cursor") for one in server.seen] == [None, "2", "4"]


@pytest.mark.parametrize(
    ("step", "advice"),
    [
        ("type: shop.listOrders", "add `paginate: cursor"),
        ("type: shop.listOrders, limit: 2", "`paginate: none`"),
        ("type: shop.searchOrders, body: {q: a}, output: replace", "--confirm searchOrders"),
    ],
)
async def test_a_step_that_would_read_only_the_first_page_fails(server, step, advice):
    with pytest.raises(StepError, match=f"`cursor` names a next page.*{advice}"):
        await outputs(server, step, imported().file)
    server.answer = lambda *_: {"orders": ROWS}
    assert await outputs(server, step, imported().file) == [{"orders": ROWS}]


async def test_numbered_pages_must_show_their_end(server):
    text = description({"/things": {"get": operation("list", LIST, {"page": NUMBER})}})
    file, server.answer = shop.imported(text).file, lambda *_: ROWS
    with pytest.raises(StepError, match="nothing marks the end"):
        await outputs(server, "type: shop.list", file)
    for own in ("page: 1", "paginate: none", "output: keep"):
        assert await outputs(server, f"type: shop.list, {own}", file) == [ROWS]
    server.respond(ROWS, **{"X-Total-Count": "5"})
    assert await outputs(server, "type: shop.list", file) == [ROWS]


async def test_a_write_does_not_fail_for_the_list_in_its_response(server):
    step = "type: shop.createOrder, body: {sku: a}, output: replace"
    assert await outputs(server, step, imported().file) == [{"orders": ROWS[:2], "cursor": "2"}]


async def test_the_own_paging_of_a_step_takes_nothing_from_the_confirmed_one(server):
    step = "type: shop.listOrders, paginate: page, paginate_items: orders"
    assert await outputs(server, step, imported("listOrders").file) == ROWS
    assert server.seen == [{"page": str(number)} for number in (1, 2, 3, 4)]


async def test_a_confirmed_search_keeps_its_filter_on_every_page(server):
    file = imported("searchOrders").file
    (finding,) = shop.build("type: shop.searchOrders, X-Tenant: a", file).findings
    assert 'body: "${$}"' in finding.what
    step = 'type: shop.searchOrders, body: "${$}"'
    assert await outputs(server, step, file, {"q": "red"}) == ROWS
    assert server.seen == [{"q": "red"}, {"q": "red", "cursor": "2"}, {"q": "red", "cursor": "4"}]


async def test_lint_gives_the_fields_that_read_all_pages_and_refuses_nothing(server):
    file = imported().file
    (hint,) = advice("type: shop.listOrders", file)
    assert await outputs(server, f"type: shop.listOrders, {hint.split('`')[1]}", file) == ROWS
    assert "--confirm searchOrders" in advice("type: shop.searchOrders", file)[0]
    for own in ("limit: 1", "cursor: a", "extra_query: {page: 2}", "paginate: none"):
        assert not advice(f"type: shop.listOrders, {own}", file)
    assert not advice("type: shop.listOrders", imported("*").file)


def test_only_a_confirmation_changes_a_version():
    def package(file):
        return shop.build("type: shop.listOrders, X-Tenant: a", file).versions[0].package

    new = imported().file
    data = {name: one for name, one in new.plain().items() if name != "connection"}
    old = connector_file.read(file_writer.to_yaml(data).encode())
    assert new.connection
    assert file_writer.write(imported(previous=old).file) == file_writer.write(old)
    assert package(new) == package(old) == package(imported("searchOrders").file)
    assert package(imported("listOrders").file) != package(old)


def test_the_command_keeps_confirmations_and_names_the_steps_that_change(run):
    assert "searchOrders: only reads, paging {by: cursor" in run()
    Path("processes").mkdir()
    Path("processes/a.yaml").write_text(shop.process("type: shop.listOrders"))
    Path("processes/b.yaml").write_text(shop.process("type: shop.listOrders, paginate: link"))
    assert "did you mean listOrders" in run("--confirm", "listOrder", code=1)

    output = run("--confirm", "listOrders")

    assert "processes/a.yaml:4: step it outputs the items of all pages" in output
    assert "b.yaml" not in output
    content = Path("connectors/shop.yaml").read_text()
    assert "listOrders:" not in run() + run("--confirm", "listOrders")
    assert Path("connectors/shop.yaml").read_text() == content


@pytest.mark.parametrize(
    ("name", "paging", "problem"),
    [
        ("listOrders", {"by": "pages"}, "paging.by: must be one of"),
        ("listOrders", {"by": "page", "itms": "a"}, "did you mean items"),
        ("listOrders", {"by": "page", "items": "a["}, "overrides.listOrders.paging.items"),
        ("createOrder", {"by": "page"}, "a POST with `effect: pure`"),
    ],
)
def test_invalid_paging_is_an_error_of_the_file(name, paging, problem):
    data = imported().file.plain() | {"overrides": {name: {"paging": paging}}}
    files = {"connectors/shop.yaml": file_writer.to_yaml(data).encode()}
    (finding,) = ImportedConnectors.of(files, installed_components()).findings
    assert problem in finding.what


def test_a_code_flow_is_ready_for_connect_with_the_scopes_of_the_selection(run):
    assert "auth: {type: bearer}" in run("--operation", "list*")
    connection = Path("connections/shop.yaml").read_text()
    assert yaml.safe_load(connection)["options"]["auth"] == {
        "type": "oauth2.refresh_token",
        "client": "CLIENT_ID",
        "scope": "offline_access read",
    }
    assert yaml.safe_load(Path("environments/dev.yaml").read_text())["connections"]["shop"] == {
        "base_url": "https://api.example.com",
        "authorization_url": "https://id.example.com/authorize",
        "token_url": "https://api.example.com/token",
        "credential": "shop-secret",
        "refresh_token": "shop-refresh",
    }
    assert "and connect: write" in run("--operation", "*")
    assert Path("connections/shop.yaml").read_text() == connection


def test_a_plain_token_that_is_declared_first_is_kept():
    text = description(token={"type": "http", "scheme": "bearer"}, login=CODE_FLOW)
    assert shop.imported(text).connection == {"auth": {"type": "bearer"}}


def test_an_import_is_shared_with_its_connection_and_confirmations(run):
    run("--confirm", "*")
    run()
    answers = ["--set", "client=me", "--set", "x_tenant=north", "--folder", "other"]
    assert main.main(["connector", "add", "connectors/shop.yaml", *answers]) == 0
    Path("other/processes").mkdir()
    Path("other/processes/p.yaml").write_text(shop.process("type: shop.listOrders"))

    assert main.main(["process", "lint", "other"]) == 0
    settings = yaml.safe_load(Path("other/environments/dev.yaml").read_text())["connections"][
        "shop"
    ]
    assert settings["headers"] == {"X-Tenant": "north"}
    assert (settings["auth"]["client"], settings["refresh_token"]) == ("me", "shop-refresh")
    assert connector_file.read(Path("other/connectors/shop.yaml").read_bytes()).overrides


async def test_a_confirmed_header_comes_from_the_connection(server):
    assert shop.build("type: shop.listOrders", imported().file).findings
    server.answer = lambda request, _body: {"tenant": request.headers["X-Tenant"]}
    client = await server.connect(headers={"X-Tenant": "north"})
    step = shop.make_step("type: shop.listOrders", imported("X-Tenant").file).component
    reply = await step.perform(client, step.prepare(make_document({}), make_context()), make_call())
    assert reply.values == ({"tenant": "north"},)
