"""An operation's declaration is enough to offer it as an MCP tool."""

import dataclasses

import orjson
import pytest

from molecule.model.operations import deployments, design, mcp
from molecule.model.operations.catalog import tool_operations
from molecule.model.operations.declaration.base import ActionOperation
from molecule.model.operations.declaration.tools import Tool
from molecule.wire.v1.door_pb2 import ActRequest, ReadReply
from tests.unit.api.test_mcp import call, message

DRAFT = {
    "environment": "dev",
    "process": "orders",
    "files": {"processes/orders.yaml": "x"},
    "base_version": "ab" * 32,
    "base_files": {},
    "payloads_withheld": False,
}


async def listed(http, node_client, operations):
    names = [operation.name for operation in operations]
    node_client.resources[mcp.LIST_TOOLS.name] = {"tools": [], "operations": names}
    tools = (await http.post("/mcp", json=message("tools/list"))).json()["result"]["tools"]
    return {tool["name"]: tool for tool in tools}


async def test_only_the_operations_that_the_node_allows_are_listed(http, node_client):
    assert list(await listed(http, node_client, [design.LINT, deployments.APPLY])) == ["lint"]


async def test_a_tools_arguments_are_those_of_its_route(http, node_client):
    tools = await listed(http, node_client, tool_operations().values())
    save, search, replay = (
        tools[name]["inputSchema"] for name in ("save-draft", "search", "replay")
    )

    assert (save["required"], save["additionalProperties"]) == (["draft", "revision"], False)
    assert (search["properties"]["limit"]["default"], replay["required"]) == (20, [])
    assert {"draft", "site", "process", "window_ms"} <= set(replay["properties"])
    assert "site" not in save["properties"]
    editors = [name for name, tool in tools.items() if not tool["annotations"]["readOnlyHint"]]
    assert editors == ["create-draft", "save-draft"]


def test_the_actions_among_the_tools_only_check_or_edit_drafts():
    actions = [each for each in tool_operations().values() if isinstance(each, ActionOperation)]
    permissions = {"process.design", "process.plan", "draft.create", "draft.save"}

    assert {each.permission for each in actions} == permissions


@pytest.mark.parametrize("operation", [deployments.APPLY, deployments.PROMOTE, design.SEND_STEP])
def test_an_operation_that_deploys_or_writes_cannot_be_a_tool(operation):
    with pytest.raises(TypeError, match="cannot be a tool"):
        dataclasses.replace(operation, tool=Tool("deploy"))


async def test_search_accepts_the_empty_filters_of_earlier_releases(http, node_client):
    node_client.resources["executions"] = {"items": [], "next": None}
    await call(http, "search", state="", since="", process="a&b=c", superseded=False, site="north")

    sent = node_client.calls[-1]
    assert dict(sent.query) == {"process": "a&b=c", "superseded": "false", "limit": "20"}
    assert sent.credentials.site == "north"


@pytest.mark.parametrize(
    ("tool", "arguments", "detail"),
    [
        ("get-version", {"process": "a/b", "version": "1"}, "process must be a name without a"),
        ("get-draft", {}, "draft: field required"),
        ("search", {"site": "a b"}, "site: string should match"),
        ("lint", {"draft": "d1", "files": {"a.yaml": ""}}, "omit either files or draft"),
        ("lint", {"draft": "d1", "environment": "prod"}, "omit either environment or draft"),
    ],
)
async def test_a_wrong_argument_is_named(http, node_client, tool, arguments, detail):
    node_client.resources["draft/d1"] = DRAFT
    result = await call(http, tool, **arguments)

    assert detail in result["structuredContent"]["problem"]["detail"]
    assert not any(isinstance(each, ActRequest) for each in node_client.calls)


async def test_a_result_says_if_a_drafts_tests_were_withheld(http, node_client):
    node_client.resources["draft/d1"] = DRAFT | {"payloads_withheld": True}
    node_client.resources["test_draft/"] = {"findings": [], "cases": []}

    assert "payload.read" in (await call(http, "test", draft="d1"))["structuredContent"]["note"]


async def test_a_result_says_if_no_process_was_checked(http, node_client):
    node_client.resources["lint/"] = {"findings": []}
    result = await call(http, "lint", files={"orders.yaml": "x"})

    assert "processes/NAME.yaml" in result["structuredContent"]["note"]


@pytest.mark.parametrize(
    ("page_s", "examples", "cursor"), [(1, [0, 1, 2], None), (15, [0, 1], "2")]
)
async def test_a_replay_follows_pages_for_a_limited_time(
    http, node_client, time, monkeypatch, *, page_s, examples, cursor
):
    async def replay_page(request, **_):
        arguments = orjson.loads(request.json)
        assert (request.id, arguments["base_version"]) == ("orders", DRAFT["base_version"])
        await time.retry_timing().pause_s(page_s)
        page = int(arguments.get("cursor", 0))
        following = str(page + 1) if page < 2 else None
        return ReadReply(json=orjson.dumps({"examples": [page], "next": following}))

    node_client.resources["draft/d1"] = DRAFT
    monkeypatch.setattr(node_client, "act", replay_page)
    result = await call(http, "replay", draft="d1")

    assert result["structuredContent"] == {"examples": examples, "next": cursor}
