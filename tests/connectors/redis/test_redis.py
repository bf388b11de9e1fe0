"""`redis.publish` on a real server: streams, channels, errors by class, and a server that dies."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from typing import Any
from unittest.mock import Mock

import pytest
import pytest_asyncio

from molecule.connectors.redis.connector import Redis
from molecule.model.effect import ErrorClass
from molecule.model.errors import StaleToken, StepError
from tests.components.builders import Fence, a_client, performed
from tests.components.trigger_fakes import Cluster
from tests.connectors import certificates, redis_server, tcp_proxy
from tests.connectors.consuming import a_trigger, running_trigger
from tests.connectors.programs import Program
from tests.connectors.redis_server import PASSWORD, entries, execute, settings
from tests.ports import free_port

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

ADD = "{type: redis.publish, connection: r, stream: late}"
ONCE = "{type: redis.publish, connection: r, stream: late, exactly_once: true}"
ROW = {"flight": "UA1"}


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server() -> AsyncIterator[Program]:
    async with redis_server.running() as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def client(server: Program) -> AsyncIterator[Redis]:
    await execute(server, "FLUSHALL")
    made = await opened(server.port)
    yield made
    await made.close()


async def opened(port: int, word: str = PASSWORD, **more: str) -> Redis:
    made: Redis = a_client("redis", settings(port, **more), {"env:WORD": word})
    await made.open()
    return made


async def error_of(client: Redis, config: str = ADD, **call: Any) -> tuple[ErrorClass, str]:
    with pytest.raises(StepError) as raised:
        await performed(client, config, ROW, **call)
    assert PASSWORD not in str(raised.value)
    return raised.value.error_class, raised.value.error_code


async def test_an_entry_holds_the_document_its_headers_and_its_key(
    client: Redis, server: Program
) -> None:
    config = f"{ADD[:-1]}, field: body, headers: {{carrier: '${{flight}}', seats: 7}}}}"
    report = Mock()
    reply = await performed(client, config, ROW, key="e1/tell/0", report_sent=report)
    report.assert_called_once_with("127.0.0.1", server.port)
    assert await entries(server, "late") == [
        {
            b"body": b'{"flight":"UA1"}',
            b"carrier": b"UA1",
            b"seats": b"7",
            b"message-id": b"e1/tell/0",
        }
    ]
    (answer,) = reply.values
    assert answer["stream"] == "late"
    assert await execute(server, "XRANGE", "late", answer["id"], answer["id"])


async def test_a_key_is_added_once_and_its_answer_is_the_same(
    client: Redis, server: Program
) -> None:
    first = await performed(client, ONCE, ROW, key="e1/tell/0")
    again = await performed(client, ONCE, ROW, key="e1/tell/0")
    await performed(client, ONCE, ROW, key="e2/tell/0")
    assert again.values == first.values
    assert "(duplicate)" in again.detail
    assert len(await entries(server, "late")) == 2


async def test_a_channel_tells_how_many_listened(client: Redis, server: Program) -> None:
    from redis.asyncio import Redis as Another

    tell = "{type: redis.publish, connection: r, channel: 'late.${flight}'}"
    assert (await performed(client, tell, ROW)).values == ({"channel": "late.UA1", "listeners": 0},)
    async with Another(port=server.port, password=PASSWORD) as other, other.pubsub() as listener:
        await listener.subscribe("late.UA1")
        await listener.get_message(timeout=60)
        reply = await performed(client, tell, ROW)
        heard = await listener.get_message(timeout=60)
    assert reply.values[0]["listeners"] == 1
    assert heard["data"] == b'{"flight":"UA1"}'


async def test_old_entries_go_where_the_length_is_bounded(client: Redis, server: Program) -> None:
    await execute(server, "CONFIG", "SET", "stream-node-max-entries", 10)
    for _ in range(50):
        await performed(client, f"{ADD[:-1]}, length_max: 10}}", ROW)
    assert 10 <= len(await entries(server, "late")) < 30


async def test_the_fence_stops_the_entry(client: Redis, server: Program) -> None:
    with pytest.raises(StaleToken):
        await performed(client, ADD, ROW, fence=Fence(down=True))
    assert await entries(server, "late") == []


async def test_an_unreachable_server_is_definite() -> None:
    nobody = await opened(free_port())
    assert await error_of(nobody) == (ErrorClass.TRANSIENT_DEFINITE, "unreachable")
    await nobody.close()


@pytest.mark.parametrize("config", [ADD, ONCE])
async def test_a_server_without_memory_has_taken_nothing(
    client: Redis, server: Program, config: str
) -> None:
    await execute(server, "CONFIG", "SET", "maxmemory", 1)
    try:
        assert await error_of(client, config) == (ErrorClass.TRANSIENT_DEFINITE, "unavailable")
    finally:
        await execute(server, "CONFIG", "SET", "maxmemory", 0)
    assert await entries(server, "late") == []
    await performed(client, config, ROW)


async def test_a_key_that_is_no_stream_is_permanent(client: Redis, server: Program) -> None:
    await execute(server, "SET", "late", "x")
    assert await error_of(client) == (ErrorClass.PERMANENT, "rejected")
    assert await error_of(client, ONCE) == (ErrorClass.PERMANENT, "rejected")


async def test_a_server_that_dies_answers_again_when_it_is_back(
    client: Redis, server: Program
) -> None:
    await performed(client, ADD, ROW)
    await server.kill()
    assert await error_of(client) == (ErrorClass.TRANSIENT_DEFINITE, "unreachable")
    await server.start()
    await performed(client, ADD, ROW)
    assert len(await entries(server, "late")) == 2


async def test_a_lost_answer_is_unknown_and_a_repeat_of_its_key_adds_nothing(
    client: Redis, server: Program
) -> None:
    async with tcp_proxy.proxy_to(server.port) as line:
        far = await opened(line.port)
        await performed(far, ONCE, ROW, key="e0/tell/0")  # so that it is connected
        line.cuts_answers = True
        found = await error_of(far, ONCE, key="e1/tell/0")
        assert found == (ErrorClass.TRANSIENT_UNKNOWN, "unreachable")
        line.cuts_answers = False
        assert "(duplicate)" in (await performed(far, ONCE, ROW, key="e1/tell/0")).detail
        await far.close()
    assert len(await entries(server, "late")) == 2


async def test_a_slow_answer_is_unknown_and_never_given_to_the_next_call(
    client: Redis, server: Program
) -> None:
    async with tcp_proxy.proxy_to(server.port) as line:
        far = await opened(line.port, pool="1")
        await performed(far, ADD, ROW)
        line.loses_answers = True
        found = await line.outlast(error_of(far))
        assert found == (ErrorClass.TRANSIENT_UNKNOWN, "timed_out")
        line.loses_answers = False
        reply = await performed(far, ADD, ROW)
        await far.close()
    newest = await execute(server, "XREVRANGE", "late", "+", "-", "COUNT", 1)
    assert reply.values[0]["id"] == newest[0][0].decode()


async def test_calls_wait_for_a_free_connection_and_are_definite_when_none_comes(
    client: Redis, server: Program
) -> None:
    async with tcp_proxy.proxy_to(server.port) as line:
        far = await opened(line.port, pool="1")
        await performed(far, ADD, ROW)
        line.loses_answers = True
        first = asyncio.ensure_future(error_of(far, timeout_s=3))
        await line.lost.wait()
        found = await error_of(far, timeout_s=0.1)
        assert found == (ErrorClass.TRANSIENT_DEFINITE, "timed_out")
        assert (await first)[0] is ErrorClass.TRANSIENT_UNKNOWN
        await far.close()


async def test_a_certificate_is_checked_unless_tls_is_off(client: Redis, server: Program) -> None:
    files, port = certificates.create_files(server.folder), free_port()
    settings = {
        "tls-cert-file": files.certificate,
        "tls-key-file": files.key,
        "tls-ca-cert-file": files.ca,
        "tls-auth-clients": "no",
        "tls-port": port,
    }
    written = [str(word) for pair in settings.items() for word in pair]
    await execute(server, "CONFIG", "SET", *written)
    trusting = await opened(port, tls="verify", ca=str(files.ca))
    await performed(trusting, ADD, ROW)
    await trusting.close()
    other = await opened(port, tls="verify", ca=str(files.other_ca))
    assert await error_of(other) == (ErrorClass.PERMANENT, "certificate")
    await other.close()


async def test_a_connection_test_reports_the_ping_or_a_refused_connection(
    client: Redis, server: Program
) -> None:
    assert await client.test() == "PING succeeded"
    nobody = await opened(free_port())
    with pytest.raises(StepError) as raised:
        await nobody.test()
    await nobody.close()
    assert raised.value.error_code == "refused"


async def test_many_triggers_need_few_connections(client: Redis, server: Program) -> None:
    async with AsyncExitStack() as stack:
        runs = []
        for n in range(30):
            trigger = a_trigger("redis", connection="r", stream=f"s{n}")
            runs.append(
                await stack.enter_async_context(running_trigger(trigger, client, Cluster()))
            )
            await performed(client, ADD.replace("late", f"s{n}"), n)
        assert [await run.taken(1) for run in runs] == [[n] for n in range(30)]
        assert 4 < str(await execute(server, "CLIENT", "LIST")).count("molecule") <= 8
