"""Rotating refresh tokens and signed webhooks on three real nodes."""

import asyncio
import hmac
import json
import time

from tests.cluster.cluster import NODES
from tests.cluster.polling import retry_until_success
from tests.cluster.test_credentials import forms, holding
from tests.fakes import token_server

BOOKS = {
    "processes/invoices.yaml": """molecule: 2
process: invoices
trigger: {type: manual}
steps:
  - {id: list, type: http.request, connection: books, path: "/api?${name}", timeout: 40s}
""",
    "connections/books.yaml": """connection: books
connector: http
auth: {type: oauth2.refresh_token, client: shop}
""",
}
STRIPE = {
    "processes/payments.yaml": """molecule: 2
process: payments
trigger: {type: http.listen, path: /stripe, auth: hmac, preset: stripe, connection: key, body: both}
steps:
  - {id: event, type: map, to: {id: id, raw: $trigger.body}}
""",
    "connections/key.yaml": "connection: key\nconnector: data\n",
    "environments/hooks.yaml": """environment: hooks
connections: {key: {credential: stripe}}
triggers: {payments: "on"}
""",
}


async def set_credential(cluster, name, value):
    await retry_until_success(lambda: cluster.put(f"/api/v1/credentials/{name}", {"value": value}))


async def run(cluster, name, node):
    body = {"process": "invoices", "environment": "oauth", "input": {"name": name}}
    key = cluster.name("invoices")
    response = await retry_until_success(
        lambda: cluster.post("/api/v1/executions", body, at=node, key=key)
    )
    return await cluster.ended(response.json()["execution"])


async def run_concurrently(cluster, nodes):
    executions = await asyncio.gather(*(run(cluster, "all", node) for node in nodes * 4))
    assert {execution["state"] for execution in executions} == {"COMPLETED"}


async def test_a_rotating_refresh_token_is_used_once_and_never_shown(cluster):
    async with token_server.running() as server:
        books = {
            "base_url": server.url,
            "token_url": f"{server.url}/token",
            "refresh_token": "books",
        }
        settings = {"environment": "oauth", "connections": {"books": books}}
        files = BOOKS | {"environments/oauth.yaml": json.dumps(settings)}
        await set_credential(cluster, "oauth/books", server.refresh_token)
        await cluster.deployed(files, "oauth")
        await run_concurrently(cluster, list(NODES))
        assert len(server.forms) == 1

        leader = await cluster.leader()
        await cluster.kill(leader)
        server.valid.clear()
        await run_concurrently(cluster, [node for node in NODES if node != leader])
        assert len(server.forms) == 2

        await cluster.start(leader)
        await cluster.deployed(files, "oauth")
        server.valid.clear()
        await run_concurrently(cluster, list(NODES))
        assert (len(server.forms), len(set(server.accepted)), server.reused) == (3, 3, [])
        failed = await run(cluster, "echo", leader)

    assert "[credential books]" in json.dumps(failed), "the API's error quotes the tokens"
    paths = ["credentials", "connections", "cluster", "deadletters", "environments/oauth/files"]
    paths += [f"executions/{failed['id']}{part}" for part in ("", "/timeline", "/why")]
    shown = json.dumps([await cluster.read(path) for path in paths]).encode()
    needles = [form for token in server.issued for form in forms(token)]
    assert not any(needle in shown for needle in needles)
    assert holding(cluster.local.files.folder, *needles) == []


async def test_a_stripe_webhook_needs_a_recent_signature_of_its_body(cluster):
    await set_credential(cluster, "hooks/stripe", "whsec_test")
    await cluster.deployed(STRIPE, "hooks")

    def post(body, age_s=0):
        at = int(time.time()) - age_s
        signature = hmac.digest(b"whsec_test", b'%d.{ "id": 1}' % at, "sha256").hex()
        headers = {"content-type": "application/json"}
        headers["stripe-signature"] = f"t={at},v1={'0' * 64},v1={signature}"
        return cluster._at(
            "",
            lambda url: cluster._client.post(
                f"{url}/in/hooks/stripe", content=body, headers=headers
            ),
        )

    response = await retry_until_success(lambda: post(b'{ "id": 1}'))
    assert response.json() == [{"id": 1, "raw": "eyAiaWQiOiAxfQ=="}]
    assert (await post(b'{"id": 1}')).status_code == 401
    assert (await post(b'{ "id": 1}', age_s=600)).status_code == 401
