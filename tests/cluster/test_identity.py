"""API tokens, sessions and `molecule login` on three real nodes."""

import asyncio
import json
import os
import stat
import sys

from molecule.api.middleware.session_cookie import COOKIE, CSRF_HEADER
from tests.cluster.cluster import NODES
from tests.cluster.polling import retry_until_final, retry_until_success

PASSWORD = "correct horse"
REVOCATION_DELAY_S = 2.0
ECHO = {
    "processes/echo.yaml": """molecule: 2
process: echo
trigger: {type: http.listen, path: /echo, auth: token}
steps:
  - {id: headers, type: map, to: {headers: $trigger.headers}}
""",
    "environments/cookies.yaml": 'environment: cookies\ntriggers: {echo: "on"}\n',
}


async def send(cluster, request, headers=None, *, at, **body):
    """Send a request with the admin token, or else with only these headers."""
    method, path = request.split()
    async with cluster.local.client(timeout_s=90) as client:
        if headers is not None:
            client.headers = headers
        return await client.request(method, cluster.local.node(at).url + path, json=body or None)


async def whoami(cluster, headers, node):
    return await send(cluster, "GET /api/v1/auth/whoami", headers, at=node)


async def create_token(cluster, node, **scope):
    name = cluster.name("token")
    response = await retry_until_success(
        lambda: cluster.post("/api/v1/tokens", {"name": name, **scope}, at=node)
    )
    return name, {"authorization": f"Bearer {response.json()['token']}"}


async def create_user(cluster, **scope):
    body = {"name": cluster.name("user"), "password": PASSWORD, **scope}
    await retry_until_success(lambda: cluster.post("/api/v1/users", body))
    return body["name"]


async def sign_in(cluster, user, node):
    response = await retry_until_success(
        lambda: send(cluster, "POST /api/v1/auth/login", {}, at=node, user=user, password=PASSWORD)
    )
    cookie = f"{COOKIE}={response.cookies[COOKIE]}"
    return {"cookie": cookie, CSRF_HEADER: response.json()["csrf_token"]}


async def test_a_revocation_reaches_every_node_and_a_session_survives_a_failover(cluster):
    leader = await cluster.leader()
    others = [node for node in NODES if node != leader]
    name, token = await create_token(cluster, leader, role="launcher")
    for node in (*others, leader):
        assert (await whoami(cluster, token, node)).status_code == 200
    session = await sign_in(cluster, await create_user(cluster, role="viewer"), leader)

    def submit():
        headers, body = {**token, "idempotency-key": name}, {"input": {"name": name}}
        request = "POST /api/v1/executions?wait=1s"
        return send(cluster, request, headers, at=leader, process="once", **body)

    await cluster.ended((await retry_until_success(submit)).json()["execution"])

    cluster.isolate(leader)
    await cluster.leader(other_than=leader, at=others[0])
    revoked = await retry_until_final(
        lambda: send(cluster, f"DELETE /api/v1/tokens/{name}", at=others[0])
    )
    assert revoked.status_code == 200, revoked.text
    await asyncio.sleep(REVOCATION_DELAY_S)
    for node in others:
        assert (await whoami(cluster, token, node)).status_code == 401
        assert (await whoami(cluster, session, node)).status_code == 200
    # The former leader still has the token in its replica.
    assert (await whoami(cluster, token, leader)).status_code == 503
    assert (await submit()).json()["definite"] is False, "the key was accepted earlier"
    assert (await whoami(cluster, None, leader)).json()["subject"] == "token:admin"

    cluster.heal()
    assert (await retry_until_final(lambda: whoami(cluster, token, leader))).status_code == 401


async def test_a_listener_accepts_a_scoped_token_but_never_a_cookie(cluster):
    await cluster.deployed(ECHO, "cookies")
    session = await sign_in(cluster, await create_user(cluster, role="launcher"), "n1")
    _, token = await create_token(cluster, "n1", role="launcher", environment="cookies")
    _, elsewhere = await create_token(cluster, "n1", role="launcher", environment="dev")

    def call(headers):
        return retry_until_final(lambda: send(cluster, "POST /in/cookies/echo", headers, at="n2"))

    assert (await call(session)).status_code == 401
    assert (await call(elsewhere)).status_code == 403
    response = await call({**token, "cookie": session["cookie"], "x-mark": "kept"})
    assert "kept" in response.text
    assert "mol_" not in response.text


async def test_a_colleague_signs_in_with_only_a_url_and_the_ca(cluster, tmp_path):
    inherited = {key: text for key, text in os.environ.items() if not key.startswith("MOLECULE_")}

    async def molecule(*arguments, stdin=""):
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "molecule", *arguments),
            cwd=tmp_path,
            env=inherited | {"XDG_CONFIG_HOME": str(tmp_path)},
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
        )
        return (await process.communicate(stdin.encode()))[0].decode()

    user = await create_user(cluster, role="viewer", environment="dev")
    address = ("--url", cluster.local.node("n2").url, "--ca", str(cluster.local.files.ca))
    assert "mol_session" not in await molecule("login", user, *address, stdin=f"{PASSWORD}\n")
    (stored,) = tmp_path.rglob("*.session")
    assert stat.S_IMODE(stored.stat().st_mode) == 0o600
    session = {"authorization": f"Bearer {stored.read_text()}"}
    caller = json.loads(await molecule("whoami", "-o", "json"))
    assert caller["roles"] == [{"role": "viewer", "environment": "dev", "process": "*"}]

    assert await molecule("logout") == "signed out\n"
    assert not stored.exists()
    assert (await whoami(cluster, session, "n2")).status_code == 401
