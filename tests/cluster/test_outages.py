"""By default, work waits for a target that is down."""

import asyncio
import base64
import json

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from molecule.cli.client.polling import poll_until
from tests.cluster.polling import retry_until_success

pytestmark = pytest.mark.asyncio(loop_scope="session")

ENVIRONMENT = "outages"
PAY = {
    "id": "pay",
    "type": "http.request",
    "connection": "bank",
    "method": "POST",
    "path": "/told/${name}",
}
PROCESSES = {
    "outage-default": {"options": {"concurrency": {"by": "key"}}, "steps": [PAY]},
    "outage-limit": {"options": {"outage_wait": "3s"}, "steps": [PAY]},
    "outage-retry": {"steps": [PAY | {"retry": {"max": 1}}]},
    "outage-no-wait": {"options": {"outage_wait": "0s"}, "steps": [PAY]},
}


async def test_payments_outlast_an_outage_in_order_while_exempt_work_fails(own_cluster):
    cluster = own_cluster  # A second environment would leave the shared cluster without a default.
    connections = {"bank": {"base_url": cluster.fragile.url}}
    files = {
        **{
            f"processes/{name}": {"molecule": 2, "process": name, **body}
            for name, body in PROCESSES.items()
        },
        "connections/bank": {"connection": "bank", "connector": "http"},
        f"environments/{ENVIRONMENT}": {"environment": ENVIRONMENT, "connections": connections},
    }
    await cluster.deployed(
        {f"{path}.yaml": json.dumps(body) for path, body in files.items()}, ENVIRONMENT
    )
    prefix = cluster.name("outage")

    async def submit(process, name, key="", **query):
        name = f"{prefix}.{name}"
        body = {
            "process": process,
            "environment": ENVIRONMENT,
            "input": {"name": name, "key": key or name},
        }
        response = await retry_until_success(
            lambda: cluster.post("/api/v1/executions", body, key=name, **query)
        )
        return response.json()["execution"]

    async def breaker_state():
        return (await cluster.read(f"connections/{ENVIRONMENT}/bank", fresh="true"))[
            "breaker_state"
        ]

    async def is_open():
        return await breaker_state() == "open" or None

    await cluster.fragile.go_away()
    try:
        payments = [await submit("outage-default", number, "account") for number in range(4)]
        await poll_until(is_open, what="the automatic breaker to open", within_s=120)
        payments.append(await submit("outage-default", "other"))
        failing = [await submit(name, name) for name in PROCESSES if name != "outage-default"]
        failing.append(await submit("outage-default", "awaited", wait="2s"))
        for execution in failing:
            ended = await cluster.ended(execution, within_s=120)
            assert (ended["state"], ended["reason"]) == ("FAILED", "connection_failed")
    finally:
        await cluster.fragile.come_back()
    await cluster.all_completed(payments, within_s=120)
    received = [name for name, _ in cluster.fragile.effects if name.startswith(f"{prefix}.")]
    received.remove(f"{prefix}.other")
    assert received == [f"{prefix}.{number}" for number in range(4)]
    assert await breaker_state() == "none"


async def test_payments_outlast_a_changed_password_and_a_gateway_error(own_cluster):
    cluster, password, is_down, seen = own_cluster, "first-password", False, []

    async def bank(request):
        login = base64.b64decode(request.headers["Authorization"].removeprefix("Basic "))
        is_valid = login.decode() == f"shop:{password}"
        status = 502 if is_down and request.path != "/api" else 204 if is_valid else 401
        if request.method == "POST":
            seen.append((request.path.rpartition("/")[2], status))
        return web.Response(status=status)

    async def set_password():
        await cluster.put(f"/api/v1/credentials/{ENVIRONMENT}/bank", {"value": password})

    async def submit(name):
        body = {"process": "pay", "environment": ENVIRONMENT, "input": {"name": name}}
        response = await retry_until_success(
            lambda: cluster.post("/api/v1/executions", body, key=f"outage-{name}")
        )
        return response.json()["execution"]

    async def gate():
        return await cluster.read(f"connections/{ENVIRONMENT}/bank", fresh="true")

    async def submit_and_probe(name):
        earlier_ms, execution = (await gate())["waited_ms"], await submit(name)

        async def waits_again():
            view = await gate()
            return (view["waiting"] and view["waited_ms"] > earlier_ms) or None

        await poll_until(waits_again, what="a failed probe", within_s=120)
        return execution

    async def is_in_doubt():
        return (await cluster.read(f"executions/{uncertain}", fresh="true"))[
            "state"
        ] == "IN_DOUBT" or None

    async with RawTestServer(bank) as server:
        settings = {"bank": {"base_url": str(server.make_url("/api")), "credential": "bank"}}
        options = {"auth": {"type": "basic", "user": "shop"}}
        # Each attempt gets a new worker, which knows nothing about earlier logins.
        process = {"options": {"isolation": "process"}, "steps": [PAY]}
        files = {
            "processes/pay": {"molecule": 2, "process": "pay", **process},
            "connections/bank": {"connection": "bank", "connector": "http", "options": options},
            f"environments/{ENVIRONMENT}": {"environment": ENVIRONMENT, "connections": settings},
        }
        await cluster.deployed(
            {f"{path}.yaml": json.dumps(body) for path, body in files.items()}, ENVIRONMENT
        )
        await set_password()
        await cluster.all_completed([await submit("a")], within_s=120)

        password = "second-password"
        refused = await submit_and_probe("b")
        why = await cluster.read(f"executions/{refused}/why", fresh="true")
        assert "unreachable" not in json.dumps([why, await cluster.read("attention")])
        assert "the target rejected the credential" in json.dumps(why["answers"])
        assert (why["next_step"]["kind"], (await gate())["unreachable_from"]) == ("credential", [])
        await set_password()
        await cluster.all_completed([refused], within_s=120)

        is_down = True
        uncertain = await submit("c")
        await poll_until(is_in_doubt, what="the first payment to be in doubt", within_s=120)
        await asyncio.sleep(4)  # Workers learn of an open breaker with their next lease renewal.
        withheld = await submit_and_probe("d")
        is_down = False
        await cluster.all_completed([withheld], within_s=120)
    assert seen == [("a", 204), ("b", 401), ("b", 204), ("c", 502), ("d", 204)]


async def test_real_requests_decide_and_slow_or_limited_ones_arrive(own_cluster):
    cluster, arrived = own_cluster, []

    async def shop(request):
        name = request.path.rpartition("/")[2]
        status = 405 if request.method == "HEAD" else {"locked": 401, "bad": 502}.get(name, 200)
        response = web.StreamResponse(status=status)
        await response.prepare(request)
        if status == 200:
            arrived.append(name)
        for _ in range(40 if name == "export" else 0):
            await response.write(b"x" * 65_536)
            await asyncio.sleep(1)
        return response

    async def submit(process, value):
        body = {"process": process, "environment": ENVIRONMENT, "input": value}
        key = cluster.name("real")
        response = await retry_until_success(
            lambda: cluster.post("/api/v1/executions", body, key=key)
        )
        return response.json()["execution"]

    def each(*names):
        return {"rows": [{"name": name} for name in names]}

    split = {"id": "each", "type": "split", "path": "rows"}
    put = PAY | {"method": "PUT", "connection": "list", "on_error": "dead_letter"}
    rate = {"limit": 1, "per": "700ms"}
    guard = {"id": "slow", "type": "guard", "name": "slow", "rate": rate}
    guard["body"] = [PAY | {"connection": "rated"}]
    processes = {"pay": [PAY], "put": [split, put], "rated": [split, guard]}
    processes["export"] = [PAY | {"connection": "files"}]
    async with RawTestServer(shop) as server:
        names = ("bank", "list", "rated", "files")
        settings = {name: {"base_url": str(server.make_url("/api"))} for name in names}
        settings["bank"]["credential"] = "bank"
        files = {
            **{
                f"processes/{name}": {"molecule": 2, "process": name, "steps": steps}
                for name, steps in processes.items()
            },
            **{f"connections/{name}": {"connection": name, "connector": "http"} for name in names},
            f"environments/{ENVIRONMENT}": {"environment": ENVIRONMENT, "connections": settings},
        }
        files["connections/bank"]["options"] = {"auth": {"type": "basic", "user": "shop"}}
        await cluster.deployed(
            {f"{path}.yaml": json.dumps(body) for path, body in files.items()}, ENVIRONMENT
        )
        await cluster.put(f"/api/v1/credentials/{ENVIRONMENT}/bank", {"value": "a-password"})
        limit = {"limit": 1}
        limited = await cluster.post(f"/api/v1/connections/{ENVIRONMENT}/rated/limit", limit)
        assert limited.is_success, limited.text
        work = [await submit("put", each("p1", "bad", "p2", "p3"))]
        work.append(await submit("export", {"name": "export"}))
        await asyncio.sleep(4)  # Workers learn of an override with their next lease renewal.
        work.append(await submit("rated", each(*(f"r{number}" for number in range(6)))))
        await cluster.all_completed([await submit("pay", {"name": "first"})], within_s=120)
        locked = await submit("pay", {"name": "locked"})
        await asyncio.sleep(4)
        await cluster.all_completed([await submit("pay", {"name": "second"})], within_s=120)
        assert (await cluster.ended(locked, within_s=120))["reason"] == "http_401"
        await cluster.all_completed(work, within_s=240)
    rated = [f"r{number}" for number in range(6)]
    assert sorted(arrived) == ["export", "first", "p1", "p2", "p3", *rated, "second"]
