"""The MCP endpoint's protocol and guards, against a fake node process."""

import httpx2
import pytest
from mcp import Client
from mcp.client.auth import utils as oauth
from mcp.client.streamable_http import streamable_http_client

from molecule.api.application import build
from molecule.api.middleware.session_cookie import COOKIE
from molecule.model.errors import OutcomeUnknown
from molecule.model.operations import mcp
from molecule.model.settings.oidc_settings import OidcSettings
from tests.fakes.gateway_service import TOKEN

VERSION = "io.modelcontextprotocol/protocolVersion"
META = {VERSION: "2026-07-28", "io.modelcontextprotocol/clientCapabilities": {}}
HEADERS = {"mcp-protocol-version": "2026-07-28", "mcp-method": "tools/call", "mcp-name": "dev_echo"}


def message(method, **params):
    return {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}


async def call(http, name, **arguments):
    response = await http.post("/mcp", json=message("tools/call", name=name, arguments=arguments))
    return response.json()["result"]


@pytest.fixture
def tool(node_client):
    node_client.resources["check_tool_call/echo"] = {"version": "ab" * 32, "is_volatile": False}


@pytest.mark.parametrize(("asked", "agreed"), [("2025-06-18",) * 2, ("1999", "2025-11-25")])
async def test_the_version_is_negotiated_without_a_session(http, asked, agreed):
    response = await http.post("/mcp", json=message("initialize", protocolVersion=asked))

    assert response.json()["result"]["protocolVersion"] == agreed
    assert "mcp-session-id" not in response.headers


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ({"origin": "https://elsewhere.example"}, 403),
        ({"origin": "null"}, 403),
        ({"origin": "https://n1:7443", "host": "n1:7443"}, 200),
        ({"authorization": "Bearer wrong"}, 401),
        ({"mcp-protocol-version": "1999"}, 400),
    ],
)
async def test_headers_are_checked(http, headers, status):
    assert (await http.post("/mcp", json=message("ping"), headers=headers)).status_code == status


async def test_a_session_cookie_is_not_accepted(http, node_client):
    request = http.build_request("POST", "/mcp", json=message("ping"))
    del request.headers["authorization"]
    request.headers["cookie"] = f"{COOKIE}=mol_session_{TOKEN}"

    assert (await http.send(request)).status_code == 401
    assert node_client.calls == []


async def test_notifications_are_accepted_and_there_is_no_stream(http):
    notification = {"jsonrpc": "2.0", "method": "notifications/initialized"}

    assert (await http.post("/mcp", json=notification)).status_code == 202
    assert (await http.get("/mcp")).status_code == 405


@pytest.mark.parametrize(
    ("sent", "code"),
    [
        ({"content": b"{"}, -32700),
        ({"json": [message("ping")]}, -32600),
        ({"json": message("resources/list")}, -32601),
        ({"json": message("tools/call", name="approve")}, -32602),
        ({"json": message("tools/call", name="why", arguments=[1])}, -32602),
    ],
)
async def test_a_bad_message_gets_a_json_rpc_error(http, sent, code):
    assert (await http.post("/mcp", **sent)).json()["error"]["code"] == code


@pytest.mark.usefixtures("tool")
async def test_the_key_is_not_part_of_the_input(http):
    value = (await call(http, "my_env_echo", order=1, idempotency_key="k"))["structuredContent"]

    assert (value["state"], value["idempotency_key"]) == ("COMPLETED", "k")
    assert value["documents"][0]["value"] == {"order": 1}


@pytest.mark.usefixtures("tool")
async def test_a_repeated_call_may_reorder_its_arguments(http):
    await call(http, "dev_echo", a=1, b=2, idempotency_key="k")
    again = await call(http, "dev_echo", b=2, a=1, idempotency_key="k")

    assert again["structuredContent"]["repeated_key"]


@pytest.mark.usefixtures("tool")
async def test_a_long_execution_returns_its_id_and_a_failed_one_is_an_error(http, node_client):
    node_client.ends = False
    running = await call(http, "dev_echo")
    node_client.ends, node_client.fails = True, ("rejected", "no stock")
    failed = await call(http, "dev_echo")

    assert (running["isError"], running["structuredContent"]["execution"]) == (False, "e1")
    assert (failed["isError"], failed["structuredContent"]["state"]) == (True, "FAILED")


@pytest.mark.usefixtures("tool")
async def test_an_unknown_outcome_returns_the_key(http, node_client, monkeypatch):
    async def lost(*_, **__):
        raise OutcomeUnknown("no response")

    monkeypatch.setattr(node_client, "submit", lost)
    value = (await call(http, "dev_echo"))["structuredContent"]

    assert value["problem"]["definite"] is False
    assert value["idempotency_key"]


@pytest.mark.usefixtures("tool")
async def test_each_call_names_its_tool_for_the_audit_log_but_polls_do_not(http, node_client):
    node_client.ends = False
    await call(http, "dev_echo")
    await call(http, "status", execution="e1")
    await call(http, "why", execution="e1")
    await call(http, "search")
    await call(http, "lint", files={})

    tools = [each.credentials.tool for each in node_client.calls if each.credentials.tool]
    assert tools == ["dev_echo", "dev_echo", "status", "why", "search", "lint"]


async def test_lint_passes_the_files_on(http, node_client):
    node_client.resources["lint/"] = {"findings": []}
    result = await call(http, "lint", files={"processes/a.yaml": "x"})

    assert result["structuredContent"] == {"findings": []}
    assert node_client.calls[-1].files == {"processes/a.yaml": b"x"}


@pytest.mark.usefixtures("tool")
@pytest.mark.parametrize(
    ("mode", "version"), [("legacy", "2025-11-25"), ("auto", "2026-07-28"), ("2026-07-28",) * 2]
)
async def test_the_official_client_uses_each_revision(http, node_client, mode, version):
    schema = {"type": "object", "properties": {"a": {"type": "integer", "x-mcp-header": "A"}}}
    echo = {"environment": "dev", "process": "echo", "description": "Echo.", "schema": schema}
    node_client.resources[mcp.LIST_TOOLS.name] = {"tools": [echo], "operations": []}
    transport = streamable_http_client("https://gateway.test/mcp", http_client=http)
    async with Client(transport, mode=mode) as agent:
        listed = (await agent.list_tools()).tools[0]
        result = await agent.call_tool(listed.name, {"a": 1})
        assert agent.protocol_version == version

    assert listed.input_schema["properties"]["a"] == {"type": "integer"}
    assert result.structured_content["documents"][0]["value"] == {"a": 1}


@pytest.mark.usefixtures("tool")
@pytest.mark.parametrize(
    ("meta", "headers", "status", "code"),
    [
        (META, {"mcp-name": "=?base64?ZGV2X2VjaG8=?="}, 200, None),
        (META, {"mcp-name": "dev_other"}, 400, -32020),
        (META, {"mcp-name": "=?base64?!?="}, 400, -32020),
        (META, {"mcp-method": None}, 400, -32020),
        (META, {"mcp-protocol-version": None}, 400, -32020),
        (META, {"mcp-protocol-version": "2025-11-25"}, 400, -32020),
        (META | {VERSION: "2025-11-25"}, {}, 400, -32020),
        (META | {VERSION: "2099-01-01"}, {"mcp-protocol-version": "2099-01-01"}, 400, -32022),
        ({VERSION: "2026-07-28"}, {}, 400, -32602),
        (None, {}, 400, -32602),
    ],
)
async def test_the_metadata_of_a_current_request_is_checked(http, meta, headers, status, code):
    sent = {name: value for name, value in (HEADERS | headers).items() if value}
    body = message("tools/call", name="dev_echo", _meta=meta)
    response = await http.post("/mcp", json=body, headers=sent)

    error = response.json().get("error", {})
    assert (response.status_code, error.get("code")) == (status, code)
    assert code != -32022 or error["data"]["supported"][:2] == ["2026-07-28", "2025-11-25"]


async def test_a_removed_method_is_not_found_in_the_current_revision(http):
    headers = HEADERS | {"mcp-method": "ping"}
    response = await http.post("/mcp", json=message("ping", _meta=META), headers=headers)

    assert (response.status_code, response.json()["error"]["code"]) == (404, -32601)


@pytest.mark.slow
async def test_an_oauth_client_finds_the_provider(node_client, limits):
    settings = OidcSettings(issuer="https://id.example.com/tenant", client_id="m")
    transport = httpx2.ASGITransport(app=build(node_client, limits, oidc_settings=settings))
    async with httpx2.AsyncClient(transport=transport, base_url="https://n1:7443") as http:
        for headers in ({}, {"authorization": "Bearer expired"}):
            refusal = await http.post("/mcp", json=message("ping"), headers=headers)
            url = oauth.extract_resource_metadata_from_www_auth(refusal)
            assert url == "https://n1:7443/.well-known/oauth-protected-resource/mcp"
        metadata = await oauth.handle_protected_resource_response(await http.get(url))

    assert str(metadata.resource) == "https://n1:7443/mcp"
    assert list(map(str, metadata.authorization_servers)) == [settings.issuer]


async def test_without_single_sign_on_there_is_no_oauth_metadata(http):
    refusal = await http.post("/mcp", json=message("ping"), headers={"authorization": "Bearer x"})

    assert refusal.headers["www-authenticate"] == 'Bearer realm="molecule"'
    assert (await http.get("/.well-known/oauth-protected-resource/mcp")).status_code == 404
