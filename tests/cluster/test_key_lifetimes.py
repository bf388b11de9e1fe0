"""A service that forgets idempotency keys gets each invoice once."""

import asyncio
import json
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from typing import Any

import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import TestServer

from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success

pytestmark = pytest.mark.asyncio(loop_scope="session")

ENVIRONMENT, LIFETIME_S = "forgetting", 10
CREATE = {
    "id": "create",
    "type": "http.request",
    "connection": "billing",
    "method": "POST",
    "path": "/invoices",
    "timeout": "1s",
    "effect_key": "name",
    "target_honours_key": True,
    "retry": {"max": 20, "first": "1s", "cap": "2s"},
}
VERIFY = {
    "steps": [
        {"id": "find", "type": "http.request", "connection": "billing", "path": "/invoices/${name}"}
    ],
    "done_if": "status = 200",
    "not_done_if": "status = 404",
}
STEPS = {
    "bill-unchecked": CREATE,
    "bill-checked": CREATE | {"verify": VERIFY},
    "bill-impatient": CREATE | {"retry": {"max": 0}, "verify": VERIFY},
}


@dataclass
class Billing:
    """Creates an invoice for each key that it does not remember, and loses every response."""

    invoices: list[str] = field(default_factory=list)
    keys: dict[str, float] = field(default_factory=dict)

    async def create(self, request: web.Request) -> web.Response:
        key, now_s = request.headers["Idempotency-Key"], time.monotonic()
        if key not in self.keys or now_s - self.keys[key] > LIFETIME_S:
            self.keys[key] = now_s
            self.invoices.append((await request.json())["name"])
        return web.Response(status=500)

    async def find(self, request: web.Request) -> web.Response:
        is_known = request.match_info["name"] in self.invoices
        return web.json_response({}, status=200 if is_known else 404)


@pytest_asyncio.fixture(loop_scope="session")
async def billing(cluster: Cluster) -> AsyncIterator[Billing]:
    service, application = Billing(), web.Application()
    application.router.add_post("/invoices", service.create)
    application.router.add_get("/invoices/{name}", service.find)
    async with TestServer(application) as server:
        settings = {
            "base_url": str(server.make_url("")).rstrip("/"),
            "idempotency_key_lifetime": f"{LIFETIME_S}s",
        }
        files: dict[str, Any] = {
            "connections/billing": {"connection": "billing", "connector": "http"},
            f"environments/{ENVIRONMENT}": {
                "environment": ENVIRONMENT,
                "connections": {"billing": settings},
            },
        }
        for name, step in STEPS.items():
            header = {"molecule": 2, "process": name, "owner": "tests@example.com"}
            files[f"processes/{name}"] = {**header, "trigger": {"type": "manual"}, "steps": [step]}
        texts = {f"{name}.yaml": json.dumps(one, indent=1) for name, one in files.items()}
        await cluster.deployed(texts, ENVIRONMENT)
        yield service


async def test_no_retry_outlasts_the_key(cluster: Cluster, billing: Billing) -> None:
    async def start(process: str) -> str:
        body = {"process": process, "environment": ENVIRONMENT, "input": {"name": process}}
        path = "/api/v1/executions"
        accepted = await retry_until_success(lambda: cluster.post(path, body, key=process))
        return str(accepted.json()["execution"])

    unchecked, checked, impatient = [await start(process) for process in STEPS]
    assert (await cluster.ended(impatient))["state"] == "FAILED"
    await asyncio.sleep(LIFETIME_S + 1)
    retried = await cluster.post(f"/api/v1/executions/{impatient}/retry", {})
    assert retried.is_success, retried.text
    await cluster.all_completed([checked, retried.json()["execution"]])

    doubted = await cluster.becomes(unchecked, lambda one: one["state"] == "IN_DOUBT", what="doubt")
    assert "idempotency_key_lifetime" in json.dumps([doubted, await cluster.timeline(unchecked)])
    assert sorted(billing.invoices) == sorted(STEPS)
    answer = {"all": "done", "reason": "the invoice exists"}
    await retry_until_success(
        lambda: cluster.post(f"/api/v1/executions/{unchecked}/resolve", answer)
    )
    await cluster.all_completed([unchecked])
    assert sorted(billing.invoices) == sorted(STEPS)
