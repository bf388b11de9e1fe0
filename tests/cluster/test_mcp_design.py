"""An assistant builds and changes a process with the official MCP client. A person deploys it."""

import contextlib
import json
import sqlite3
from types import SimpleNamespace

import httpx2
import pytest
from mcp import Client, MCPError
from mcp.client.streamable_http import streamable_http_client

from molecule.cli.client.polling import poll_until
from molecule.client import context_file

ENVIRONMENT, NAME = "assisted", "order-totals"
PROCESS_FILE, TEST_FILE = f"processes/{NAME}.yaml", f"tests/{NAME}.yaml"
PROCESS = f"""\
molecule: 2
process: {NAME}
trigger: {{type: manual}}
steps:
  - {{id: row, type: map, to: {{id: id, total: "quantity * price"}}}}
  - {{id: save, type: sql.upsert, connection: store, table: totals, match: [id], timeout: 30s}}
"""
CASES = f"""\
process: {NAME}
cases:
  - name: multiplies
    input: [{{id: 1, quantity: 3, price: 4}}]
    expect: {{documents: [{{id: 1, total: 12}}], effects: [save]}}
"""
SECRET = "hook-secret-9f3a"


@contextlib.asynccontextmanager
async def assistant(cluster, role):
    grant = {"name": cluster.name(role), "role": role, "environment": ENVIRONMENT}
    token = (await cluster.post("/api/v1/tokens", grant, at="n1")).json()["token"]
    context = context_file.load(cluster.local.files.folder / "context.json")
    headers, url = {"authorization": f"Bearer {token}"}, cluster.local.node("n1").url
    async with (
        httpx2.AsyncClient(
            verify=context.ssl_context(), headers=headers, timeout=120, trust_env=False
        ) as http,
        Client(streamable_http_client(f"{url}/mcp", http_client=http)) as client,
    ):

        async def call(tool, *, fails=False, **arguments):
            result = await client.call_tool(tool, arguments)
            assert result.is_error == fails, result.structured_content
            assert SECRET not in result.content[0].text
            return result.structured_content["problem"] if fails else result.structured_content

        tools = {tool.name for tool in (await client.list_tools()).tools}
        yield SimpleNamespace(call=call, tools=tools)


async def deploy_as_a_person(cluster, draft_id):
    """Send what the console's Deploy button sends."""
    draft = await cluster.read(f"drafts/{draft_id}", fresh="true")
    body = {name: draft[name] for name in ("files", "base_version", "base_files")}
    query = {"environment": ENVIRONMENT, "process": NAME}
    response = await cluster.post("/api/v1/apply", body, at="n1", **query)
    assert response.status_code == 200, response.text


async def run(cluster, **order):
    body = {"process": NAME, "environment": ENVIRONMENT, "input": order}
    response = await cluster.post("/api/v1/executions", body, at="n1")
    assert (await cluster.ended(response.json()["execution"], at="n1"))["state"] == "COMPLETED"


def query(database, statement):
    with contextlib.closing(sqlite3.connect(database)) as connection, connection:
        return connection.execute(statement).fetchall()


async def test_an_assistant_builds_and_changes_a_process(cluster, tmp_path):
    database = tmp_path / "orders.db"
    query(database, "create table totals (id integer primary key, total integer)")
    addresses = {
        "store": {"url": f"sqlite:///{database}"},
        "chat": {"base_url": f"{cluster.recorder.url}/{SECRET}"},
    }
    saved = {}
    for name, connector in (("store", "sql"), ("chat", "http")):
        saved[name] = addresses[name]
        settings = json.dumps({"environment": ENVIRONMENT, "connections": saved})
        files = {
            f"connections/{name}.yaml": f"connection: {name}\nconnector: {connector}\n",
            f"environments/{ENVIRONMENT}.yaml": settings,
        }
        path = f"/api/v1/connections/{ENVIRONMENT}/{name}"
        response = await cluster.put(path, {"files": files}, at="n1")
        assert response.status_code == 200, response.text

    async with assistant(cluster, "designer") as agent:
        call = agent.call
        found = await call("find-components", q="insert or update database rows")
        assert found["items"][0]["type"] == "sql.upsert"
        upsert = await call("get-component", component="sql.upsert")
        assert {"table", "match", "timeout"} <= set(upsert["fields"]["properties"])
        guide = (await call("list-guides", q="test a process"))["items"][0]
        assert "expect:" in (await call("get-guide", page=guide["page"]))["text"]
        assert (await call("list-connections", environment=ENVIRONMENT))["items"] == [
            {"connection": "chat", "connector": "http", "scheme": "http"},
            {"connection": "store", "connector": "sql", "scheme": "sqlite"},
        ]

        files = {PROCESS_FILE: PROCESS.replace("store", "stoer"), TEST_FILE: CASES}
        draft = (await call("create-draft", environment=ENVIRONMENT, process=NAME, files=files))[
            "id"
        ]
        errors = [
            each
            for each in (await call("lint", draft=draft))["findings"]
            if each["severity"] == "error"
        ]
        assert [(each["file"], each["line"]) for each in errors] == [(PROCESS_FILE, 6)]
        assert "store" in json.dumps(errors)
        await call("save-draft", draft=draft, revision=1, files={PROCESS_FILE: PROCESS})
        assert '"error"' not in json.dumps(await call("lint", draft=draft))
        assert [case["passed"] for case in (await call("test", draft=draft))["cases"]] == [True]
        tried = await call(
            "run-draft", draft=draft, documents=[{"id": 9, "quantity": 2, "price": 3}]
        )
        assert tried["result"] == [{"id": 9, "total": 6}]
        with pytest.raises(MCPError, match="there is no tool apply"):
            await call("apply", environment=ENVIRONMENT, files=files)
        assert (await call("list-processes"))["items"] == []
        assert query(database, "select * from totals") == []

        await deploy_as_a_person(cluster, draft)
        await run(cluster, id=1, quantity=3, price=4)
        await run(cluster, id=2, quantity=10, price=5)
        assert query(database, "select * from totals") == [(1, 12), (2, 50)]

        (deployed,) = (await call("list-processes"))["items"]
        version = await call("get-version", process=NAME, version=deployed["version"])
        assert version["other_files"] == ["connections/store.yaml"]
        discounted = version["files"][PROCESS_FILE].replace(
            "quantity * price", "quantity * (quantity >= 10 ? price - 1 : price)"
        )
        change = await call(
            "create-draft",
            environment=ENVIRONMENT,
            process=NAME,
            base_version=deployed["version"],
            files={PROCESS_FILE: discounted},
        )

        async def replayed():
            result = await call("replay", draft=change["id"])
            return result if result["done"] == 2 else None

        replay = await poll_until(replayed, what="both executions in the history", within_s=60)
        assert (replay["counts"]["same"], replay["counts"]["different"]) == (1, 1)
        differences = replay["examples"][0]["differences"]
        assert {(each["before"], each["after"]) for each in differences} == {("50", "40")}
        refusal = await call("replay", fails=True, draft=change["id"], reads=True)
        assert refusal["detail"] == "reads: unknown field"
        assert (await call("list-processes"))["items"] == [deployed]
        assert query(database, "select * from totals") == [(1, 12), (2, 50)]

    await deploy_as_a_person(cluster, change["id"])
    await run(cluster, id=2, quantity=10, price=5)
    assert query(database, "select * from totals") == [(1, 12), (2, 40)]

    async with assistant(cluster, "viewer") as viewer:
        assert {"find-components", "get-guide", "search"} <= viewer.tools
        assert not {"create-draft", "save-draft", "lint", "replay"} & viewer.tools
        refusal = await viewer.call("save-draft", fails=True, draft=draft, revision=2, files=files)
        assert (refusal["code"], refusal["permission"]) == ("forbidden", "draft.save")
    assert (await cluster.read(f"drafts/{draft}", fresh="true"))["revision"] == 2

    async def audited():
        events = (await cluster.read("audit", action="mcp_call", limit="200"))["items"]
        outcomes = {(each["details"].get("tool"), each["outcome"]) for each in events}
        return {("save-draft", "succeeded"), ("save-draft", "denied")} <= outcomes or None

    await poll_until(audited, what="the audit records of both saves", within_s=60)
