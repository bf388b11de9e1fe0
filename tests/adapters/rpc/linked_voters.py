"""Voters connected by real Raft links, each recording the events it receives."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any

from molecule.config import Limits, Timing
from molecule.raft.model.configuration import Configuration, decode_with_index
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.raft_link import RaftLinks
from molecule.rpc.server import PeerServer
from molecule.wire.v1 import peer_link_pb2
from tests.adapters.rpc.cluster_of_two import live
from tests.ports import free_ports

WAIT_S = 60


@dataclass
class Mark:
    index: int
    term: int
    configuration: Configuration | None = None


@dataclass
class LinkEvents:
    """Records the link events of one voter and lets tests wait for them."""

    events: list[tuple[Any, ...]] = field(default_factory=list)
    snapshots: list[tuple[str, int, int, list[bytes]]] = field(default_factory=list)
    configurations: list[Configuration | None] = field(default_factory=list)
    snapshot_answer: bool = True
    takes_chunks: bool = True
    changed: asyncio.Event = field(default_factory=asyncio.Event)

    def _note(self, *event: Any) -> None:
        self.events.append(event)
        self.changed.set()

    def link_up(self, peer: str, connection: int) -> None:
        self._note("up", peer, connection)

    def link_down(self, peer: str, connection: int) -> None:
        self._note("down", peer, connection)

    def receive(self, peer: str, connection: int, frame: bytes) -> None:
        self._note("frame", peer, connection, frame)

    async def receive_snapshot(
        self, peer: str, first: peer_link_pb2.SnapshotPart, chunks: AsyncIterator[bytes]
    ) -> bool:
        taken = [chunk async for chunk in chunks] if self.takes_chunks else []
        self.snapshots.append((peer, first.index, first.term, taken))
        self.configurations.append(decode_with_index(first.configuration))
        return self.snapshot_answer

    async def until(self, holds: Callable[[], bool]) -> None:
        async with asyncio.timeout(WAIT_S):
            while not holds():
                self.changed.clear()
                await self.changed.wait()

    async def until_event(self, *event: Any) -> None:
        await self.until(lambda: event in self.events)

    @property
    def frames(self) -> list[bytes]:
        return [event[3] for event in self.events if event[0] == "frame"]


@dataclass
class Voter:
    links: RaftLinks
    events: LinkEvents
    server: PeerServer
    run: asyncio.Task[None] | None = None


def voter_ports() -> dict[str, int]:
    return dict(zip(("n1", "n2", "n3"), free_ports(3), strict=True))


class World:
    """Named voters on free ports. Each can stop and restart on the same port."""

    def __init__(self, limits: Limits, silence_ms: int) -> None:
        self.limits = limits
        self.timing = Timing(link_ping_ms=50, link_silence_ms=silence_ms, link_redial_max_ms=50)
        self.addresses = {name: f"127.0.0.1:{port}" for name, port in voter_ports().items()}
        self.voters: dict[str, Voter] = {}

    async def start(self, name: str, *, peers: tuple[str, ...] = ("n1", "n2", "n3")) -> Voter:
        events = LinkEvents()
        channels = PeerChannels(live(name), limits=self.limits)
        links = RaftLinks(
            me=name,
            peers={peer: self.addresses[peer] for peer in peers},
            channels=channels,
            timing=self.timing,
            limits=self.limits,
        )
        links.attach(events)
        server = PeerServer(self.addresses[name], live(name), limits=self.limits)
        links.register(server)
        await server.start()
        voter = Voter(links, events, server, asyncio.create_task(links.run()))
        self.voters[name] = voter
        return voter

    async def stop(self, name: str) -> None:
        voter = self.voters.pop(name)
        if voter.run is not None:
            voter.run.cancel()
            await asyncio.gather(voter.run, return_exceptions=True)
        await voter.server.stop()


@asynccontextmanager
async def world(*, silence_ms: int = 60_000, **limits: int) -> AsyncIterator[World]:
    """Yield a world whose links time out after `silence_ms` without traffic."""
    made = World(Limits(**limits), silence_ms)
    try:
        yield made
    finally:
        for name in list(made.voters):
            await made.stop(name)


@asynccontextmanager
async def a_pair(**limits: int) -> AsyncIterator[tuple[World, Voter, Voter]]:
    """Yield two linked voters. The higher ID starts first, because the lower one dials."""
    async with world(**limits) as made:
        answering = await made.start("n2")
        dialling = await made.start("n1")
        await dialling.events.until_event("up", "n2", 1)
        await answering.events.until_event("up", "n1", 1)
        yield made, dialling, answering
