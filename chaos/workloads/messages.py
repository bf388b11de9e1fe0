"""A workload that consumes messages from a real broker and publishes them to a stream."""

import asyncio
import hashlib
import json
from collections.abc import Mapping
from typing import Any, Final

import httpx2

from chaos.runner.client import ENVIRONMENT, Client, succeeded
from chaos.runner.cluster_under_test import ClusterUnderTest
from chaos.runner.requests import record_request
from chaos.runner.servers import BROKER
from chaos.workloads.base import IN_LANES, WorkloadContext, exactly_once_step, process_header
from molecule.chaos.history.external_records import Held, Publish
from molecule.chaos.history.header import DeclaredProcess
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.cli.client.polling import PollTimeout, poll_until

_PROCESS: Final = "messages"
_LANES: Final = 4
_PAUSE_S: Final = (0.1, 0.8)
_AGAIN_S: Final = (0.05, 0.4)
_INPUT_STREAM, _OUTPUT_STREAM, _GROUP = "asked", "told", "chaos"
_PLACE: Final = f"{BROKER}/{_OUTPUT_STREAM}"
_TAKEN_WITHIN_S: Final = 120.0


class Messages:
    """Runs one producer per lane, which sends again once its last message is acknowledged."""

    name = _PROCESS

    def processes(self) -> Mapping[str, str]:
        """Return the `messages` process, which copies between streams, serialized per lane."""
        trigger = (
            f"{{type: redis, connection: {BROKER}, stream: {_INPUT_STREAM}, "
            f"group: {_GROUP}, dedup: name}}"
        )
        publish_step = exactly_once_step(
            "tell", "redis.publish", connection=BROKER, stream=_OUTPUT_STREAM
        )
        first = process_header(_PROCESS, options=IN_LANES, trigger=trigger)
        return {_PROCESS: first + "steps:\n" + publish_step}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare that each message reaches the output stream exactly once, in order."""
        return {_PROCESS: DeclaredProcess(ordered=True, holds=(_PLACE,))}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require a minimum of input and output messages."""
        count = int(20 * minutes)
        return {"messages": count, "held": count}

    async def run(self, context: WorkloadContext) -> None:
        """Run all producers, then wait until the trigger has consumed their messages."""
        async with asyncio.TaskGroup() as group:
            for number in range(_LANES):
                group.create_task(self._sender(context, f"lane{number}"))
        try:
            await poll_until(
                lambda: _all_consumed(context.cluster),
                what="the trigger to consume all messages",
                within_s=_TAKEN_WITHIN_S,
                pause_s=0.2,
            )
        except PollTimeout as error:
            context.trouble.append(str(error))

    async def _sender(self, context: WorkloadContext, lane: str) -> None:
        client = context.client(f"messages {lane}")
        while not context.stopping.is_set():
            name = context.unique_name("message")
            # Retry until acknowledged: a message with an unknown outcome would leave the order
            # undefined.
            while not await _publish(context, client, name, lane) and not context.stopping.is_set():
                await context.pause(client.rng.uniform(*_AGAIN_S))
            await context.pause(client.rng.uniform(*_PAUSE_S))

    async def read(self, cluster: ClusterUnderTest, recorder: HistoryRecorder) -> None:
        """Record the entries of the output stream, in order."""
        for _, fields in await cluster.servers[BROKER].query("XRANGE", _OUTPUT_STREAM, "-", "+"):
            name = json.loads(fields[b"content"])["name"]
            recorder.add(Held, place=_PLACE, idempotency_key=key_of(name))


def key_of(name: str) -> str:
    """Return the idempotency key that the trigger assigns to a message with this name."""
    digest = hashlib.sha256(name.encode()).hexdigest()
    return f"{ENVIRONMENT}/{_PROCESS}/dedup/{digest}"


async def _publish(context: WorkloadContext, client: Client, name: str, lane: str) -> bool:
    broker, content = context.cluster.servers[BROKER], json.dumps({"name": name, "lane": lane})

    async def send() -> httpx2.Response:
        try:
            await broker.query("XADD", _INPUT_STREAM, "*", "content", content)
        except Exception as error:  # noqa: BLE001 - libraries raise many types
            raise httpx2.ReadError(str(error)) from None
        return httpx2.Response(200, json={})

    ask = Publish(process=_PROCESS, idempotency_key=key_of(name), order_key=lane)
    return succeeded(await record_request(context.recorder, client.name, ask, send, lambda _: {}))


async def _all_consumed(cluster: ClusterUnderTest) -> bool | None:
    """Return True once the trigger's consumer group has acknowledged every message."""
    groups: list[Any] = await cluster.servers[BROKER].query("XINFO", "GROUPS", _INPUT_STREAM)
    infos = [{_text(name): value for name, value in each.items()} for each in groups]
    return True if infos and not infos[0]["lag"] and not infos[0]["pending"] else None


def _text(name: str | bytes) -> str:
    return name.decode() if isinstance(name, bytes) else name
