"""The `redis` trigger runs each stream entry once, wherever the trigger crashes."""

import asyncio
from collections.abc import AsyncIterator

import pytest
import pytest_asyncio

from molecule.cli.client.polling import poll_until
from molecule.connectors.redis.connector import Redis
from molecule.model.errors import StepError
from molecule.sdk import testing as kit
from tests.components.builders import a_client, performed
from tests.components.trigger_fakes import Cluster
from tests.connectors import redis_server
from tests.connectors.broker_conformance import WRONG_PASSWORD, BrokerConformance
from tests.connectors.consuming import A_DATE_MS, a_trigger, run_until_crash, running_trigger
from tests.connectors.programs import Program
from tests.connectors.redis_server import PASSWORD, execute, settings

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

TAKE = {"connection": "r", "stream": "late"}
GROUP = "molecule-dev-late"


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server() -> AsyncIterator[Program]:
    async with redis_server.running() as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def client(server: Program) -> AsyncIterator[Redis]:
    await execute(server, "FLUSHALL")
    made: Redis = a_client("redis", settings(server.port), {"env:WORD": PASSWORD})
    await made.open()
    yield made
    await made.close()


async def publish(client: Redis, *flights: str) -> None:
    send = (
        "{type: redis.publish, connection: r, stream: late, format: json, headers: {carrier: UA}}"
    )
    for flight in flights:
        await performed(client, send, flight, key=f"e/{flight}")


async def pending(server: Program) -> int:
    found = await execute(server, "XPENDING", "late", GROUP)
    return int(found["pending"])


async def blocked(server: Program, readers: int) -> None:
    """Wait until so many wait at the server for what comes next."""

    async def look() -> bool | None:
        return (await execute(server, "INFO", "clients"))["blocked_clients"] == readers or None

    await poll_until(look, what=f"{readers} readers to wait", within_s=60, pause_s=0.02)


async def test_published_messages_are_consumed_with_their_metadata(
    client: Redis, server: Program
) -> None:
    await publish(client, "UA1", "UA2")
    cluster = Cluster()
    async with running_trigger(a_trigger("redis", **TAKE), client, cluster) as life:
        assert await life.taken(2) == ["UA1", "UA2"]
    (submission, _) = cluster.executions.values()
    assert submission.came_at_ms > A_DATE_MS, "since then it is in the stream"
    result = submission.documents[0].properties["trigger"]
    assert result["name"] == "redis"
    assert result["message"]["stream"] == "late"
    assert result["message"]["headers"] == {"carrier": "UA", "message-id": "e/UA1"}
    assert await pending(server) == 0
    assert life.context.lags[-1] == 0


@pytest.mark.parametrize("dies_at", range(2))
async def test_whenever_the_worker_dies_each_entry_is_one_execution(
    client: Redis, server: Program, dies_at: int
) -> None:
    """Once before the commit of the submission, once between that and the acknowledgement."""
    await publish(client, "UA1", "UA2")
    cluster = Cluster()
    await run_until_crash(a_trigger("redis", **TAKE), client, cluster, dies_at=dies_at)
    assert len(cluster.executions) == 2 * dies_at
    await publish(client, "UA3")
    async with running_trigger(a_trigger("redis", **TAKE), client, cluster) as life:
        assert await life.taken(3) == ["UA1", "UA2", "UA3"]
    assert await pending(server) == 0


async def test_entries_of_others_are_objects_and_what_is_no_input_is_kept_apart(
    client: Redis, server: Program
) -> None:
    await execute(server, "XADD", "late", "*", "flight", "UA1", "minutes", "15")
    await execute(server, "XADD", "late", "*", "content", "{")
    gone = await execute(server, "XADD", "late", "*", "content", "1")
    await execute(server, "XGROUP", "CREATE", "late", GROUP, "0")
    await execute(server, "XREADGROUP", "GROUP", GROUP, "molecule", "STREAMS", "late", ">")
    await execute(server, "XDEL", "late", gone)
    await publish(client, "UA2")
    async with running_trigger(a_trigger("redis", **TAKE), client, Cluster()) as life:
        assert await life.taken(2, letters=2) == [{"flight": "UA1", "minutes": "15"}, "UA2"]
    assert await pending(server) == 0


async def test_a_message_delivered_to_a_stale_predecessor_is_still_processed_first(
    client: Redis, server: Program
) -> None:
    """A frozen or cut off node still waits at the server, and is served first."""
    await execute(server, "XGROUP", "CREATE", "late", GROUP, "0", "MKSTREAM")
    waits = ("GROUP", GROUP, "molecule", "COUNT", 1, "BLOCK", 60_000, "STREAMS", "late", ">")
    predecessor = asyncio.create_task(execute(server, "XREADGROUP", *waits))
    await blocked(server, 1)
    async with running_trigger(a_trigger("redis", **TAKE), client, Cluster()) as life:
        await blocked(server, 2)
        await publish(client, "UA1")
        assert await predecessor, "it was given the first one"
        await publish(client, "UA2")
        assert await life.taken(2) == ["UA1", "UA2"]
    assert await pending(server) == 0


async def test_entries_that_another_consumer_left_are_taken_over(
    client: Redis, server: Program
) -> None:
    await publish(client, "UA1")
    await execute(server, "XGROUP", "CREATE", "late", GROUP, "0")
    await execute(server, "XREADGROUP", "GROUP", GROUP, "gone", "STREAMS", "late", ">")
    (entry,) = await execute(server, "XRANGE", "late", "-", "+")
    await execute(server, "XCLAIM", "late", GROUP, "gone", 0, entry[0], "IDLE", 61_000)
    async with running_trigger(a_trigger("redis", **TAKE), client, Cluster()) as life:
        assert await life.taken(1) == ["UA1"]


async def test_a_group_may_begin_at_the_end_and_keep_its_order(
    client: Redis, server: Program
) -> None:
    await publish(client, "UA1")
    await execute(server, "XGROUP", "CREATE", "late", "other", "$")
    await publish(client, "UA2")
    cluster = Cluster()
    trigger = a_trigger("redis", **TAKE, group="other", partitioned="stream")
    async with running_trigger(trigger, client, cluster) as life:
        assert await life.taken(1) == ["UA2"]
    (submission,) = cluster.executions.values()
    assert submission.stamp.concurrency_key == "late"


async def test_a_server_crash_stops_the_trigger_and_a_restart_loses_nothing(
    client: Redis, server: Program
) -> None:
    cluster = Cluster()
    await publish(client, "UA1")
    async with running_trigger(a_trigger("redis", **TAKE), client, cluster) as life:
        await life.taken(1)
        await server.kill()
        with pytest.raises(StepError):
            await life.task
    with pytest.raises(StepError):
        await a_trigger("redis", **TAKE).run(life.context)
    await server.start()
    await publish(client, "UA2")
    async with running_trigger(a_trigger("redis", **TAKE), client, cluster) as life:
        assert await life.taken(2) == ["UA1", "UA2"]


class TestConformance(BrokerConformance):
    connectors = triggers = ("redis",)

    @pytest_asyncio.fixture(loop_scope="module")
    async def rejected(self, server):
        client = a_client("redis", settings(server.port), {"env:WORD": WRONG_PASSWORD})
        await client.open()
        yield client
        await client.close()

    async def route(self, name):
        return "stream: late", {"stream": "late"}

    async def round_trip(self, client, server):
        fields = {b"content": kit.SAMPLE_BYTES, b"id": b"\xff", kit.SAMPLE_TEXT.encode(): b"007"}
        await execute(server, "XADD", "late", "*", *(x for pair in fields.items() for x in pair))
        await self.relay(client, {"stream": "late"}, "stream: copy")
        (copy,) = await redis_server.entries(server, "copy")
        yield kit.RoundTrip(fields | {b"message-id": b"copy"}, copy)

    async def refusal(self, client, server):
        await execute(server, "SET", "late", "no stream")
        yield kit.Refusal(publish(client, "UA1"), "wrong kind of value")

    async def gap(self, client, server):
        target, source = await self.route("gap")

        async def read_trimmed(*values):
            await self.send(client, target, *values)
            await execute(server, "XTRIM", "late", "MAXLEN", 2)
            return await self.read(client, source, 2)

        assert (await read_trimmed(1, 2, 3)).gaps == [], "a new group has missed nothing"
        yield kit.Gap(await read_trimmed(4, 5, 6, 7, 8), "3 unread entries")
        assert (await read_trimmed(9, 10)).gaps == [], "only entries that were read are gone"
