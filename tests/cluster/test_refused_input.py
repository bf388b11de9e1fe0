"""Refused input and failing calls are shown on every node, and reach the route for failures."""

import base64
import hmac
import json
from collections.abc import AsyncIterator, Callable
from typing import Any

import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import TestServer

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success

pytestmark = pytest.mark.asyncio(loop_scope="session")

ENVIRONMENT, KEY = "refusing", "the-shared-signing-key"
LOG = [{"id": "note", "type": "log", "message": "started"}]
CALL = [{"id": "read", "type": "http.request", "connection": "erp", "path": "/${name}"}]
SIGNED = {"auth": "hmac", "preset": "woocommerce", "connection": "shop-key", "max_body": 100}


def webhook(name: str) -> dict[str, Any]:
    schema = {"type": "object", "required": ["id"]}
    trigger = {"type": "http.listen", "path": f"/{name}", "reply": "accepted", "schema": schema}
    return {"trigger": trigger | SIGNED, "steps": LOG}


BY_REGION = {"options": {"concurrency": {"by": "region"}}, "steps": LOG}
TRIGGERED = {
    **{name: webhook(name) for name in ("rekeyed", "reshaped", "grown", "garbled", "probed")},
    "keyless": {"trigger": {"type": "schedule", "every": "5s"}, **BY_REGION},
    "consumer": {"trigger": {"type": "queue", "queue": "jobs"}, **BY_REGION},
}
MANUAL = {
    "calls-erp": {"steps": CALL},
    "picky": {"steps": [CALL[0] | {"path": "/locked", "on_error": "dead_letter"}]},
    "producer": {"steps": [{"id": "put", "type": "queue.put", "queue": "jobs"}]},
}


@pytest_asyncio.fixture(loop_scope="session")
async def notices(cluster: Cluster) -> AsyncIterator[list[dict[str, Any]]]:
    received: list[dict[str, Any]] = []

    async def handle(request: web.Request) -> web.Response:
        if request.path == "/hook":
            received.extend((await request.json())["notices"])
        return web.json_response({}, status=403 if request.path == "/locked" else 200)

    application = web.Application()
    application.router.add_route("*", "/{name}", handle)
    async with TestServer(application) as server:
        address = {"base_url": str(server.make_url("")).rstrip("/")}
        route = {"by": "webhook", "connection": "erp", "path": "/hook", "group": "0s"}
        environment = {
            "environment": ENVIRONMENT,
            "connections": {"erp": address, "shop-key": {"credential": "shop-key"}},
            "routes": {"team": route | {"failures": True, "error_messages": True}},
        }
        files: dict[str, Any] = {
            "connections/erp": {"connection": "erp", "connector": "http"},
            "connections/shop-key": {
                "connection": "shop-key",
                "connector": "data",
            },
        }
        for name, body in (TRIGGERED | MANUAL).items():
            header = {"molecule": 2, "process": name, "owner": "tests@example.com"}
            files[f"processes/{name}"] = {**header, "trigger": {"type": "manual"}, **body}

        async def deploy(state: str) -> None:
            triggers = {"triggers": dict.fromkeys(TRIGGERED, state)}
            files[f"environments/{ENVIRONMENT}"] = environment | triggers
            texts = {f"{name}.yaml": json.dumps(one, indent=1) for name, one in files.items()}
            await cluster.deployed(texts, ENVIRONMENT)

        await deploy("on")
        path = f"/api/v1/credentials/{ENVIRONMENT}/shop-key"
        await retry_until_success(lambda: cluster.put(path, {"value": KEY}))
        yield received
        await deploy("off")


async def shown(cluster: Cluster, path: str, is_wanted: Callable[[Any], object]) -> Any:
    async def look() -> Any:
        view = await cluster.read(path)
        return view if is_wanted(view) else None

    return await poll_until(look, what=f"{path} to change", within_s=120)


async def test_refusals_are_reported_with_their_cause_but_stray_requests_are_not(
    cluster: Cluster, notices: list[dict[str, Any]]
) -> None:
    node = await cluster.follower()

    async def send(name: str, body: bytes = b'{"id": 1}', key: str = KEY) -> int:
        signature = base64.b64encode(hmac.digest(key.encode(), body, "sha256")).decode()
        headers = {"content-type": "application/json"}
        headers |= {"x-wc-webhook-signature": signature} if key else {}
        path = f"/in/{ENVIRONMENT}/{name}"
        return (await cluster.post(path, body, at=node, headers=headers)).status_code

    async def works() -> bool | None:
        return await send("probed") == 202 or None

    await poll_until(works, what="the listeners", within_s=120)
    assert [await send(name) for name in ("rekeyed", "reshaped", "grown", "garbled")] == [202] * 4
    assert await send("probed", b"webhook_id=7", key="") == 200
    assert [await send("probed", key=key) for key in ("", "", "", "", "guess")] == [401] * 5
    assert [await send("rekeyed", key="rotated") for _ in range(3)] == [401] * 3
    assert await send("reshaped", b'{"number": 1}') == 400
    assert await send("grown", b" " * 101) == 413
    assert await send("garbled", b"{") == 400
    await cluster.accepted("producer", cluster.name("job"))

    causes = {
        "rekeyed": "does not match",
        "reshaped": "id",
        "grown": "max_body",
        "garbled": "JSON",
        "keyless": "region",
        "consumer": "region",
    }

    async def all_notified() -> dict[str, str] | None:
        texts = {
            one["labels"]["process"]: one["text"] for one in notices if one["kind"] == "refusal"
        }
        return texts if texts.keys() >= causes.keys() else None

    texts = await poll_until(all_notified, what="a notification for each refusal", within_s=120)
    assert texts.keys() == causes.keys()
    for name, cause in causes.items():
        view = await shown(cluster, f"triggers/{ENVIRONMENT}/{name}", lambda one: one["refusing"])
        assert cause in texts[name]
        assert cause in view["last_refusal"]
        assert view["last_success_at_ms"] < view["last_refusal_at_ms"]
    probed = await cluster.read(f"triggers/{ENVIRONMENT}/probed")
    assert (probed["refusing"], probed["refusals"]) == (False, 5)
    assert await send("rekeyed") == 202
    await shown(cluster, f"triggers/{ENVIRONMENT}/rekeyed", lambda one: not one["refusing"])


async def test_a_connection_shows_the_outcome_of_its_last_call(
    cluster: Cluster, notices: list[dict[str, Any]]
) -> None:
    path = f"connections/{ENVIRONMENT}/erp"
    assert (await cluster.read(path, fresh="true"))["health"] == "unused"
    for name, health in (("open", "healthy"), ("locked", "failing"), ("reopened", "degraded")):
        await cluster.ended(await cluster.accepted("calls-erp", name))
        view = await shown(cluster, path, lambda one, health=health: one["health"] == health)
    assert view["last_error_code"] == "http_403"
    assert view["last_error_at_ms"] < view["last_success_at_ms"]
    listed = (await cluster.read("connections", environment=ENVIRONMENT))["items"]
    assert [one["last_error"] for one in listed if one["connection"] == "erp"] == [
        view["last_error"]
    ]
    await cluster.accepted("picky", cluster.name("picky"))

    async def cause() -> str | None:
        return next((one["text"] for one in notices if one["labels"]["process"] == "picky"), None)

    text = await poll_until(cause, what="the notification of a dead letter", within_s=120)
    assert text.startswith("Dead letters: 1\nThe first: ")
    assert "403" in text
