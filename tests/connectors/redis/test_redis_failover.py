"""Publishing across a failover of real Redis servers, with and without Sentinel."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from molecule.cli.client.polling import poll_until
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.components.builders import performed
from tests.components.trigger_fakes import Cluster
from tests.connectors import programs, redis_server, tcp_proxy
from tests.connectors.consuming import a_trigger, running_trigger
from tests.connectors.programs import Program
from tests.connectors.redis.test_redis import ADD, ONCE, ROW, error_of, opened
from tests.connectors.redis_server import PASSWORD, entries, execute
from tests.ports import free_port

pytestmark = pytest.mark.server


@pytest.fixture
async def servers() -> AsyncIterator[tuple[Program, Program]]:
    async with redis_server.running() as first, redis_server.running() as second:
        for server in (first, second):
            await execute(server, "CONFIG", "SET", "masterauth", PASSWORD)
            await execute(server, "CONFIG", "SET", "repl-diskless-sync-delay", 0)
        yield first, second


@pytest.mark.parametrize("config", [ADD, ONCE])
async def test_one_readonly_error_replaces_all_connections_to_the_former_primary(
    servers: tuple[Program, Program], config: str
) -> None:
    old, new = servers
    async with tcp_proxy.proxy_to(old.port) as endpoint:
        client = await opened(endpoint.port)
        await asyncio.gather(*(performed(client, ADD, ROW) for _ in range(4)))
        await execute(old, "REPLICAOF", "127.0.0.1", new.port)
        assert await client.test() == "PING succeeded, but the server is a replica"
        endpoint.to_port = new.port
        assert await error_of(client, config) == (ErrorClass.TRANSIENT_DEFINITE, "unavailable")
        await asyncio.gather(*(performed(client, config, ROW, key=f"e{n}/a/0") for n in range(4)))
        await client.close()
    assert len(await entries(new, "late")) == 4


async def test_one_timeout_replaces_all_silently_dropped_connections() -> None:
    async with redis_server.running() as server, tcp_proxy.proxy_to(server.port) as proxy:
        client = await opened(proxy.port)
        await asyncio.gather(*(performed(client, ADD, ROW) for _ in range(4)))
        proxy.silence()
        assert await error_of(client, timeout_s=0.2) == (ErrorClass.TRANSIENT_UNKNOWN, "timed_out")
        await asyncio.gather(*(performed(client, ADD, ROW) for _ in range(4)))
        await client.close()
        assert len(await entries(server, "late")) == 8


async def test_steps_and_triggers_follow_a_sentinel_failover(
    servers: tuple[Program, Program],
) -> None:
    old, new = servers
    await execute(new, "REPLICAOF", "127.0.0.1", old.port)

    def arguments(folder: Path, port: int) -> tuple[str, ...]:
        (folder / "conf").write_text(
            f"port {port}\nbind 127.0.0.1\nrequirepass {PASSWORD}\n"
            f"sentinel monitor Orders 127.0.0.1 {old.port} 1\n"
            f"sentinel auth-pass Orders {PASSWORD}\n"
            "sentinel down-after-milliseconds Orders 500\n"
            "sentinel failover-timeout Orders 2000\n"
        )
        return (str(folder / "conf"), "--sentinel")

    async def has_replicated() -> bool | None:
        return len(await entries(new, "late")) == 1 or None

    async def publishes() -> bool | None:
        try:
            return bool(await performed(client, ONCE, {"n": 2}, key="e2/a/0"))
        except StepError as error:
            if error.error_class is ErrorClass.PERMANENT:
                raise
            return None

    await execute(old, "XADD", "late", "*", "content", '{"n": 1}')
    await poll_until(has_replicated, what="replication", within_s=programs.WITHIN_S)
    async with programs.running("redis-server", "redis-server", arguments, programs.accepts) as one:
        fields = {
            "url": "redis://Orders",
            "sentinels": f'["127.0.0.1:{free_port()}", "127.0.0.1:{one.port}"]',
            "sentinel_password": "env:WORD",
        }
        client = await opened(0, **fields)
        assert await client.test() == "PING succeeded"
        await performed(client, ADD.replace("late", "other"), ROW)
        assert len(await entries(old, "other")) == 1

        async def knows_replica() -> bool | None:
            return bool(await execute(one, "SENTINEL", "REPLICAS", "Orders")) or None

        await poll_until(knows_replica, what="the replica", within_s=programs.WITHIN_S)
        await old.kill()
        await poll_until(publishes, what="the failover", within_s=programs.WITHIN_S)
        trigger = a_trigger("redis", connection="r", stream="late")
        async with running_trigger(trigger, client, Cluster()) as run:
            assert await run.taken(2) == [{"n": 1}, {"n": 2}]
        await client.close()

        fields["sentinels"] = f'["127.0.0.1:{one.port}"]'
        for change, code in (({"url": "redis://typo"}, "not_found"), ({"word": "x"}, "credential")):
            wrong = await opened(0, **fields | change)
            assert await error_of(wrong) == (ErrorClass.PERMANENT, code)
            await wrong.close()
