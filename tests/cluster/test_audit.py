"""The audit log of three real nodes, through the API and the CLI."""

import asyncio
import json

from molecule.cli.main import main
from tests.cluster.cluster import NODES
from tests.cluster.polling import retry_until_success
from tests.cluster.test_identity import PASSWORD, create_user, send, sign_in


async def test_requests_are_recorded_on_every_node_and_survive_the_leader(
    cluster, capsys, tmp_path
):
    async def cli(*words):
        capsys.readouterr()
        context = cluster.local.files.folder / "context.json"
        assert await asyncio.to_thread(main, [*words, "--context", str(context)]) == 0
        return capsys.readouterr().out

    async def listed(*filters):
        return json.loads(await cli("audit", "list", *filters, "-o", "json"))["items"][::-1]

    leader = await cluster.leader()
    user = await create_user(cluster, role="viewer")
    await cli("user", "enable", user, "--reason", "back from Zürich")
    session = await sign_in(cluster, user, leader)
    denied = await send(
        cluster, "POST /api/v1/processes/once/pause", session, at=leader, reason="x"
    )
    assert denied.status_code == 403, denied.text
    await send(cluster, "POST /api/v1/auth/login", {}, at=leader, user=user, password="wrong")
    for node in NODES:
        await retry_until_success(lambda node=node: cluster.get("/api/v1/audit", at=node))
    await cluster.kill(leader)
    await cluster.leader(other_than=leader)

    records = await listed("--actor", user, "--since", "1h")
    assert [(record["action"], record["outcome"]) for record in records] == [
        ("session.sign_in", "succeeded"),
        ("process.pause", "denied"),
    ]
    (enabled,) = await listed("--target", user, "--action", "user_enable", "--outcome", "succeeded")
    assert (enabled["actor"], enabled["reason"]) == ("token:admin", "back from Zürich")
    assert await listed("--target", user, "--action", "session.sign_in", "--outcome", "denied")

    await cluster.start(leader)
    assert (await cli("audit", "verify")).count("intact") == len(NODES)
    exported = await cli("audit", "export")
    assert user in exported
    assert PASSWORD not in exported
    (tmp_path / "audit.jsonl").write_text(exported)
    assert "intact" in await cli("audit", "verify", str(tmp_path / "audit.jsonl"))
