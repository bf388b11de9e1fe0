"""The official MCP client calls processes as tools, under a token with limited rights."""

import json

import httpx2
from mcp import Client
from mcp.client.streamable_http import streamable_http_client

from molecule import AsyncClient
from molecule.cli.client.polling import poll_until
from molecule.client import context_file
from tests.cluster import processes

TRIGGER = (
    "{type: mcp, description: Book a name., schema: "
    "{type: object, properties: {name: {type: string}}, required: [name]}}"
)
TOOL = processes.ONCE.replace("{type: manual}", TRIGGER)
APPROVED = f"molecule: 2\nprocess: tool-asks\ntrigger: {TRIGGER}\nsteps:\n"
APPROVED += "  - {id: release, type: approval, show: {asks: name}}\n"


def files(target):
    environment = {"environment": "agents", "connections": {"target": {"base_url": target}}}
    return {
        "processes/books.yaml": TOOL.replace("process: once", "process: tool-books"),
        "processes/hidden.yaml": TOOL.replace("process: once", "process: hidden"),
        "processes/plain.yaml": processes.ONCE.replace("process: once", "process: tool-plain"),
        "processes/asks.yaml": APPROVED,
        "connections/target.yaml": "connection: target\nconnector: http\n",
        "environments/agents.yaml": json.dumps(environment),
    }


async def test_an_agent_lists_and_calls_only_its_tools(cluster):
    await cluster.deployed(files(cluster.recorder.url), "agents")
    name, url = cluster.name("booked"), cluster.local.node("n1").url
    grant = {"name": name, "role": "launcher", "environment": "agents", "process": "tool-*"}
    token = (await cluster.post("/api/v1/tokens", grant, at="n1")).json()["token"]
    context = context_file.load(cluster.local.files.folder / "context.json")
    headers = {"authorization": f"Bearer {token}"}
    async with (
        httpx2.AsyncClient(
            verify=context.ssl_context(), headers=headers, timeout=60, trust_env=False
        ) as http,
        Client(streamable_http_client(f"{url}/mcp", http_client=http)) as agent,
        AsyncClient(context=context.source) as admin,
    ):

        async def call(tool, **arguments):
            return (await agent.call_tool(tool, arguments)).structured_content

        listed = [tool.name for tool in (await agent.list_tools()).tools]
        assert listed[:3] == ["agents_tool-asks", "agents_tool-books", "status"]
        assert {"why", "search", "lint", "agents_hidden"} & set(listed) == {"why", "search"}

        first = await call("agents_tool-books", name=name, idempotency_key=name)
        execution = first["execution"]
        assert (await admin.wait(execution)).state == "COMPLETED"
        again = await call("agents_tool-books", name=name, idempotency_key=name)
        assert (again["execution"], again["repeated_key"]) == (execution, True)
        assert cluster.recorder.count(name) == 1
        assert (await call("status", execution=execution))["documents"]

        assert "$.name" in (await call("agents_tool-books", name=7))["problem"]["detail"]
        assert (await call("agents_hidden", name=name))["problem"]["code"] == "forbidden"
        assert (await call("agents_tool-plain", name=name))["problem"]["code"] == "not_found"
        assert (await call("lint", files={}))["problem"]["code"] == "forbidden"

        waiting = await call("agents_tool-asks", name=name)
        assert waiting["state"] == "WAITING"
        assert "approval" in json.dumps(await call("why", execution=waiting["execution"]))
        found = await call("search", process="tool-asks", state="WAITING")
        assert waiting["execution"] in [item["id"] for item in found["items"]]
        await admin.cancel(waiting["execution"])
        assert len([event async for event in admin.follow(waiting["execution"])]) > 1

        viewer = {"name": f"{name}-viewer", "role": "viewer"}
        token = (await cluster.post("/api/v1/tokens", viewer, at="n1")).json()["token"]
        http.headers["authorization"] = f"Bearer {token}"
        status = await call("status", execution=execution)
        assert "documents" not in status
        assert "payload.read" in status["error"]["message"]
        http.headers["authorization"] = f"Bearer {context.token()}"
        assert "nope" in json.dumps(await call("lint", files={"processes/a.yaml": "nope: 1"}))

    async def audited():
        events = (await cluster.read("audit", environment="agents", action="mcp_call"))["items"]
        return [event for event in events if event["details"].get("execution") == execution] or None

    events = await poll_until(audited, what="the call's audit record", within_s=30)
    assert (events[0]["target"], events[0]["outcome"]) == ("tool-books", "succeeded")
