"""A workload that consumes messages from a real broker and publishes them to a stream."""

import asyncio
import hashlib
import json
from collections.abc import Mapping
from typing import Any, Final

import httpx2

from chaos.declared import DeclaredProcess
from chaos.outside import Held, Publish
from chaos.runner.client import ENVIRONMENT, Client, happened
from chaos.runner.recording import Recording
from chaos.runner.servers import BROKER
from chaos.runner.site import Site
from chaos.workloads.workload import IN_LANES, Scene, exactly_once, head
from molecule.cli.waiting import NotInTime, until

_PROCESS: Final = "messages"
_LANES: Final = 4
_PAUSE_S: Final = (0.1, 0.8)
_AGAIN_S: Final = (0.05, 0.4)
_ASKED, _TOLD, _GROUP = "asked", "told", "chaos"
_PLACE: Final = f"{BROKER}/{_TOLD}"
_TAKEN_WITHIN_S: Final = 120.0


class Messages:
    """Runs one producer per lane, which sends again once its last message is acknowledged."""

    name = _PROCESS

    def processes(self) -> Mapping[str, str]:
        """Return the `messages` process, which copies between streams, serialized per lane."""
        trigger = (
            f"{{type: redis, connection: {BROKER}, stream: {_ASKED}, group: {_GROUP}, dedup: name}}"
        )
        hand_on = exactly_once("tell", "redis.publish", connection=BROKER, stream=_TOLD)
        first = head(_PROCESS, options=IN_LANES, trigger=trigger)
        return {_PROCESS: first + "steps:\n" + hand_on}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare that each message reaches the output stream exactly once, in order."""
        return {_PROCESS: DeclaredProcess(ordered=True, holds=(_PLACE,))}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require a minimum of input and output messages."""
        count = int(20 * minutes)
        return {"messages": count, "held": count}

    async def run(self, scene: Scene) -> None:
        """Run all producers, then wait until the trigger has consumed their messages."""
        async with asyncio.TaskGroup() as group:
            for number in range(_LANES):
                group.create_task(self._sender(scene, f"lane{number}"))
        try:
            await until(
                lambda: _all_taken(scene.site),
                what="the trigger to consume all messages",
                within_s=_TAKEN_WITHIN_S,
                pause_s=0.2,
            )
        except NotInTime as error:
            scene.trouble.append(str(error))

    async def _sender(self, scene: Scene, lane: str) -> None:
        client = scene.client(f"messages {lane}")
        while not scene.stopping.is_set():
            name = scene.name("message")
            # Retry until acknowledged: a message with an unknown outcome would leave the order
            # undefined.
            while not await _sent(scene, client, name, lane) and not scene.stopping.is_set():
                await scene.pause(client.rng.uniform(*_AGAIN_S))
            await scene.pause(client.rng.uniform(*_PAUSE_S))

    async def read(self, site: Site, recording: Recording) -> None:
        """Record the entries of the output stream, in order."""
        for _, fields in await site.servers[BROKER].ask("XRANGE", _TOLD, "-", "+"):
            name = json.loads(fields[b"content"])["name"]
            recording.add(Held, place=_PLACE, idempotency_key=key_of(name))


def key_of(name: str) -> str:
    """Return the idempotency key that the trigger assigns to a message with this name."""
    digest = hashlib.sha256(name.encode()).hexdigest()
    return f"{ENVIRONMENT}/{_PROCESS}/dedup/{digest}"


async def _sent(scene: Scene, client: Client, name: str, lane: str) -> bool:
    broker, content = scene.site.servers[BROKER], json.dumps({"name": name, "lane": lane})

    async def send() -> httpx2.Response:
        try:
            await broker.ask("XADD", _ASKED, "*", "content", content)
        except Exception as error:  # noqa: BLE001 - whatever its library raises: it may be there
            raise httpx2.ReadError(str(error)) from None
        return httpx2.Response(200, json={})

    ask = Publish(process=_PROCESS, idempotency_key=key_of(name), order_key=lane)
    return happened(await scene.recording.ask(client.name, ask, send, lambda _: {}))


async def _all_taken(site: Site) -> bool | None:
    """Return True once the trigger's consumer group has acknowledged every message."""
    groups: list[Any] = await site.servers[BROKER].ask("XINFO", "GROUPS", _ASKED)
    told = [{_text(name): value for name, value in each.items()} for each in groups]
    return True if told and not told[0]["lag"] and not told[0]["pending"] else None


def _text(name: str | bytes) -> str:
    return name.decode() if isinstance(name, bytes) else name
