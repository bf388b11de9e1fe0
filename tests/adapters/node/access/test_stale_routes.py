"""Every route against a node whose replica is stale."""

import asyncio
import json
import re

import pytest

from tests.adapters.node.access.callers import Api, user
from tests.adapters.node.access.test_route_matrix import ROWS, names  # noqa: F401  # a fixture

pytestmark = pytest.mark.slow
ADMIN = user("admin")
SERVED = {
    *("GET /livez", "GET /metrics", "GET /readyz", "GET /startupz"),
    *("GET auth/methods", "GET auth/whoami", "POST auth/logout"),
    *("GET cluster", "GET nodes", "GET nodes/{node}", "GET certificates", "GET checkup"),
    *("GET attention", "GET cluster/authority", "POST cluster/transfer"),
    *("GET standby", "POST standby/promote"),
}
"""The routes that need no replicated state, or that diagnose and repair an outage."""


@pytest.mark.parametrize("code", ["no_leader", "unavailable"])
async def test_only_diagnostic_routes_are_served(gateway, names, code):  # noqa: F811
    api, served = Api(gateway), set()
    gateway.raft.age = None
    if code == "no_leader":
        gateway.raft.cut_off()
    for row in ROWS:
        url = re.sub(r"\{(\w+)\}", lambda match: names.get(match[1], "orders"), row.url)
        body = json.loads(row.body) if row.method in ("POST", "PUT") else None
        response = await api.request(ADMIN, row.method, url, body, idempotency_key="new")
        if f'"code":"{code}"' not in response.text:
            served.add(f"{row.method} {row.path}")
    last_known = {"GET executions/{execution}/why"} if code == "no_leader" else set()
    assert served == SERVED | last_known


async def test_a_stale_status_gives_its_age_and_no_advice(gateway):
    api = Api(gateway)
    gateway.service._queries._age_s = gateway.raft.age_s
    assert "stale_view" not in (await api.request(ADMIN, "GET", "/api/v1/cluster")).json()
    gateway.raft.cut_off()
    view = (await api.request(ADMIN, "GET", "/api/v1/cluster")).json()
    assert (view["stale_view"]["age_ms"], view["leader"]) == (60_000, "")
    (node,) = view["nodes"]
    assert not node["safe_to_restart"]
    assert "out of date" in node["restart_because"]


async def test_the_last_known_state_is_served_on_request_but_a_partial_one_is_not(gateway):
    api, path = Api(gateway), "/api/v1/executions?fresh=false"
    await gateway.node.submit("e1")
    gateway.raft.age = None
    assert (await api.request(ADMIN, "GET", path)).status_code == 503
    gateway.raft.cut_off()
    page = (await api.request(ADMIN, "GET", path)).json()
    assert (len(page["items"]), page["stale_view"]["node"]) == (1, "n1")


async def test_a_caller_whose_submission_was_accepted_is_released_with_its_key(gateway):
    api, accepted = Api(gateway), asyncio.Event()
    gateway.node.replica.add_listener(lambda _: accepted.set())
    body = json.loads(next(row.body for row in ROWS if row[:2] == ("POST", "executions")))
    waiting = asyncio.create_task(
        api.request(ADMIN, "POST", "/api/v1/executions?wait=60s", body, idempotency_key="k1")
    )
    await asyncio.wait_for(accepted.wait(), 60)
    gateway.raft.cut_off()
    problem = (await waiting).json()
    assert (problem["status"], problem["definite"], problem["retryable"]) == (504, False, True)
    assert (await waiting).headers["idempotency-key"] == "k1"
