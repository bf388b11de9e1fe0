"""The `nats` trigger runs each message once and in order, wherever the trigger crashes."""

import asyncio
from collections.abc import AsyncIterator

import pytest
import pytest_asyncio
from nats.js.api import AckPolicy, ConsumerConfig

from molecule.cli.client.polling import poll_until
from molecule.connectors.nats.connector import Nats
from molecule.model.errors import StepError
from molecule.sdk import testing as kit
from tests.components.builders import a_client, performed
from tests.components.trigger_fakes import Cluster
from tests.connectors import nats_server
from tests.connectors.broker_conformance import WRONG_PASSWORD, BrokerConformance
from tests.connectors.consuming import A_DATE_MS, a_trigger, run_until_crash, running_trigger
from tests.connectors.nats_server import PASSWORD, settings, streams
from tests.connectors.programs import Program

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

TAKE = {"connection": "n", "subject": "'late.*'"}
GROUP = "molecule-dev-late"


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server() -> AsyncIterator[Program]:
    async with nats_server.running() as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def client(server: Program) -> AsyncIterator[Nats]:
    await make_stream(server)
    made: Nats = a_client("nats", settings(server.port), {"env:WORD": PASSWORD})
    await made.open()
    yield made
    await made.close()


async def make_stream(server: Program) -> None:
    async with streams(server.port) as found:
        for known in await found.streams_info():
            await found.delete_stream(str(known.config.name))
        await found.add_stream(name="LATE", subjects=["late.*", "early.*"])


async def publish(client: Nats, *flights: str) -> None:
    for flight in flights:
        send = (
            f"{{type: nats.publish, connection: n, subject: late.{flight}, format: json, "
            "headers: {Seats: 7}}"
        )
        await performed(client, send, flight, key=f"e/{flight}")


async def test_published_messages_are_consumed_with_their_metadata(
    client: Nats, server: Program
) -> None:
    early = "{type: nats.publish, connection: n, subject: early.UA0}"
    await performed(client, early, "UA0", key="e/0")
    await publish(client, "UA1", "UA2")
    cluster = Cluster()
    trigger = a_trigger("nats", **TAKE, partitioned="subject")
    async with running_trigger(trigger, client, cluster) as life:
        assert await life.taken(2) == ["UA1", "UA2"]
    (submission, _) = cluster.executions.values()
    assert submission.came_at_ms > A_DATE_MS, "since then it is in the stream"
    result = submission.documents[0].properties["trigger"]["message"]
    assert result["subject"] == "late.UA1"
    assert result["headers"] == {"Seats": "7", "Nats-Msg-Id": "e/UA1"}
    assert submission.stamp.concurrency_key == "late.UA1"
    assert life.context.lags[-1] == 0


@pytest.mark.parametrize("dies_at", range(2))
async def test_whenever_the_worker_dies_each_message_is_one_execution_in_order(
    client: Nats, server: Program, dies_at: int
) -> None:
    """Once before the commit of the submission, once between that and the acknowledgement."""
    await publish(client, "UA1", "UA2")
    cluster = Cluster()
    await run_until_crash(a_trigger("nats", **TAKE), client, cluster, dies_at=dies_at)
    assert len(cluster.executions) == 2 * dies_at
    await publish(client, "UA3")
    async with running_trigger(a_trigger("nats", **TAKE), client, cluster) as life:
        assert await life.taken(3) == ["UA1", "UA2", "UA3"]
    result = [
        submission.documents[0].properties["trigger"]["message"]["headers"]
        for submission in cluster.executions.values()
    ]
    assert result == [{"Seats": "7", "Nats-Msg-Id": f"e/UA{number}"} for number in (1, 2, 3)]


@pytest.mark.parametrize("dies_at", range(1, 3))
async def test_a_batch_is_committed_once_wherever_the_worker_dies(
    client: Nats, dies_at: int
) -> None:
    await publish(client, "UA1", "UA2")
    cluster = Cluster()
    await run_until_crash(a_trigger("nats", **TAKE, per="batch"), client, cluster, dies_at=dies_at)
    await publish(client, "UA3")
    async with running_trigger(a_trigger("nats", **TAKE, per="batch"), client, cluster) as life:
        assert await life.taken(3) == ["UA1", "UA2", "UA3"]
    assert [len(one.documents) for one in cluster.executions.values()] == [2, 1]


async def test_a_message_delivered_to_a_stale_predecessor_is_still_processed_first(
    client: Nats, server: Program
) -> None:
    """A frozen or cut off node still waits at the server, and is served first."""
    async with streams(server.port) as others:
        made = ConsumerConfig(
            durable_name=GROUP, filter_subject="late.*", ack_policy=AckPolicy.EXPLICIT, ack_wait=60
        )
        await others.add_consumer("LATE", made)

        async def waiting(readers: int) -> None:
            async def look() -> bool | None:
                result = await others.consumer_info("LATE", GROUP)
                return result.num_waiting == readers or None

            await poll_until(look, what=f"{readers} readers to wait", within_s=60, pause_s=0.02)

        old = await others.pull_subscribe_bind(GROUP, "LATE")
        predecessor = asyncio.create_task(old.fetch(1, timeout=60))
        await waiting(1)
        async with running_trigger(a_trigger("nats", **TAKE), client, Cluster()) as life:
            await waiting(2)
            await publish(client, "UA1")
            assert await predecessor, "it was given the first one"
            await publish(client, "UA2")
            assert await life.taken(2) == ["UA1", "UA2"]


async def test_a_stream_made_anew_begins_new_executions(client: Nats, server: Program) -> None:
    cluster = Cluster()
    for count in (1, 2):
        await publish(client, "UA1")
        async with running_trigger(a_trigger("nats", **TAKE), client, cluster) as life:
            assert await life.taken(count) == ["UA1"] * count
        await make_stream(server)


async def test_a_group_may_begin_at_the_end_and_reads_one_subject(
    client: Nats, server: Program
) -> None:
    await publish(client, "UA1")
    more = {"group": "other", "from": "end"}
    await run_until_crash(a_trigger("nats", **TAKE, **more), client, Cluster(), dies_at=0)
    await publish(client, "UA2")
    async with running_trigger(a_trigger("nats", **TAKE, **more), client, Cluster()) as life:
        assert await life.taken(1) == ["UA2"]
    early = a_trigger("nats", connection="n", subject="'early.*'", group="other")
    with pytest.raises(StepError, match="already consumes late"):
        await early.run(life.context)


async def test_a_server_crash_stops_the_trigger_and_a_restart_loses_nothing(
    client: Nats, server: Program
) -> None:
    cluster = Cluster()
    await publish(client, "UA1")
    async with running_trigger(a_trigger("nats", **TAKE), client, cluster) as life:
        await life.taken(1)
        await server.kill()
        with pytest.raises(StepError):
            await life.task
    with pytest.raises(StepError):
        await a_trigger("nats", **TAKE).run(life.context)
    await server.start()
    await publish(client, "UA2")
    async with running_trigger(a_trigger("nats", **TAKE), client, cluster) as life:
        assert await life.taken(2) == ["UA1", "UA2"]


async def test_a_message_with_a_header_of_the_protocols_own_is_taken_as_any_other(
    client: Nats, server: Program
) -> None:
    """The library takes `Status` for a word of the server, and drops the message or gives up."""
    for flight in ("UA1", "UA2"):
        send = f"{{type: nats.publish, connection: n, subject: late.{flight}, format: json, "
        send += "headers: {Status: late}}"
        await performed(client, send, flight, key=f"e/{flight}")
    async with running_trigger(a_trigger("nats", **TAKE), client, Cluster()) as life:
        assert await life.taken(2) == ["UA1", "UA2"]
        await publish(client, "UA3")
        assert await life.taken(3) == ["UA1", "UA2", "UA3"]
    result = [
        submission.documents[0].properties["trigger"]["message"]["headers"].get("Status")
        for submission in life.context.cluster.executions.values()
    ]
    assert result == ["late", "late", None]


class TestConformance(BrokerConformance):
    connectors = triggers = ("nats",)

    @pytest_asyncio.fixture(loop_scope="module")
    async def rejected(self, server):
        client = a_client("nats", settings(server.port), {"env:WORD": WRONG_PASSWORD})
        await client.open()
        yield client
        await client.close()

    async def route(self, name):
        return "subject: late.a", {"subject": "late.a"}

    async def limit(self, server, **limits):
        async with streams(server.port) as other:
            await other.update_stream((await other.stream_info("LATE")).config, **limits)

    async def round_trip(self, client, server):
        headers = {"Name": kit.SAMPLE_TEXT, "Number": "007"}
        async with streams(server.port) as other:
            await other.publish("late.a", kit.SAMPLE_BYTES, headers=headers)
            await self.relay(client, {"subject": "late.a"}, "subject: early.a")
            copy = await (await other.subscribe("early.a")).next_msg(60)
        del copy.headers["Nats-Msg-Id"]
        yield kit.RoundTrip((kit.SAMPLE_BYTES, headers), (copy.data, copy.headers))

    async def refusal(self, client, server):
        await self.limit(server, max_msg_size=10)
        yield kit.Refusal(publish(client, "UA1"), "message size exceeds maximum")

    async def gap(self, client, server):
        target, source = await self.route("gap")
        await self.limit(server, max_msgs=2)
        await self.send(client, target, 1, 2, 3)
        assert (await self.read(client, source, 2)).gaps == [], "a new group has missed nothing"
        await self.send(client, target, 4, 5, 6, 7, 8)
        yield kit.Gap(await self.read(client, source, 2), "4 to 6")


async def test_idle_triggers_rarely_read_their_consumers_and_still_receive(client, monkeypatch):
    monkeypatch.setattr("molecule.connectors.nats.trigger._WAIT_S", 0.04)
    monkeypatch.setattr("molecule.connectors.nats.trigger._ALIGNMENT_S", 0.02)
    async with running_trigger(a_trigger("nats", **TAKE), client, Cluster()) as life:

        async def polls():
            return client.stream_infos["LATE"].started if len(life.context.lags) >= 3 else None

        assert await poll_until(polls, what="three checks", within_s=60, pause_s=0.02) >= 13
        await publish(client, "UA1")
        assert await life.taken(1) == ["UA1"]
    assert client.consumers == 0
