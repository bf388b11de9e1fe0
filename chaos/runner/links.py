"""Links between nodes that can be cut or slowed: a TCP relay for each direction of dialling.

A cut is what a network does: bytes under way wait, connections stay open, nothing says so. Healing
lets everything go on in order, as retransmission would. Needs no right that users lack.

At first a relay knows its caller, for only one node was told of it. A change of members writes
addresses into the log, and everybody dials those: from then on the kernel is asked who calls.

The relays have a thread and a loop of their own: the loop of the tests stands still between two
tests of the cluster, and nodes that hear nothing of each other meanwhile hold elections and dial
again and again.
"""

import asyncio
import contextlib
import itertools
import socket
import struct
import threading
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from functools import partial

from chaos.runner.senders import Address
from chaos.runner.way import Way, carry
from molecule.cli.local_files import HOST

WhoDials = Callable[[Address, Address], str]
"""The node that holds the near end of a connection; empty: none does any more."""


class Relay:
    """Takes connections on a port of its own and passes bytes to one address, both ways."""

    def __init__(self) -> None:
        self.there = Way()
        """From the caller on."""
        self.back = Way()
        self._upstream: tuple[str, int] | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self._connections: set[tuple[asyncio.StreamWriter, asyncio.StreamWriter]] = set()
        self.callers_held = 0
        """Connections that were dialled while the link was cut."""
        self.connections_reset = 0
        self.relay_of: Callable[[Address, Address], Relay | None] | None = None
        """Where others dial it, too: whose caller this is. May take a while."""

    def listen(self) -> str:
        """Start listening; the address to dial."""
        self._listening = socket.create_server((HOST, 0))
        self._listening.setblocking(False)
        asyncio.get_running_loop().add_reader(self._listening, self._take)
        return f"{HOST}:{self._listening.getsockname()[1]}"

    def lead_to(self, address: str) -> None:
        """Where connections go on to."""
        host, _, port = address.rpartition(":")
        self._upstream = host, int(port)

    def cut(self) -> None:
        """Pass nothing more, in either direction, and tell nobody."""
        self.there.cut()
        self.back.cut()

    def heal(self) -> None:
        """Pass what waited, then everything."""
        self.there.heal()
        self.back.heal()

    def reset(self) -> None:
        """Break every connection, as a machine on the way does that forgot them all."""
        self.connections_reset += len(self._connections)
        for end in itertools.chain(*self._connections):
            # Without lingering the kernel says so to the other end at once.
            end.get_extra_info("socket").setsockopt(
                socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)
            )
            end.transport.abort()

    async def close(self) -> None:
        """Stop listening and drop all connections."""
        asyncio.get_running_loop().remove_reader(self._listening)
        self._listening.close()
        await _turns()  # whoever was just taken is served, so that it is closed
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await _turns()  # what is closed lets go of its socket a turn later

    def _take(self) -> None:
        """Take one caller. A server of the library loses those that it is taking when it closes."""
        with contextlib.suppress(BlockingIOError, ConnectionError):
            caller, _ = self._listening.accept()
            task = asyncio.get_running_loop().create_task(self._hand_on(caller))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _hand_on(self, caller: socket.socket) -> None:
        relay: Relay | None = self
        if self.relay_of is not None:
            relay = None
            try:
                with contextlib.suppress(OSError):  # it has hung up already
                    ends = caller.getpeername(), caller.getsockname()
                    relay = await asyncio.to_thread(self.relay_of, *ends)
            finally:
                if relay is None:
                    caller.close()
        if relay is not None:
            await relay.serve(caller)

    async def serve(self, caller: socket.socket) -> None:
        """Carry one connection until either end goes away."""
        if self._upstream is None:
            caller.close()
            return
        reader, writer = await asyncio.open_connection(sock=caller)
        onward: asyncio.StreamWriter | None = None
        try:
            if not (self.there.is_open and self.back.is_open):
                self.callers_held += 1
            # Whoever dials needs an answer.
            await self.there.opened()
            await self.back.opened()
            back, onward = await asyncio.open_connection(*self._upstream)
            self._connections.add((writer, onward))
            async with asyncio.TaskGroup() as group:
                group.create_task(carry(reader, onward, self.there))
                group.create_task(carry(back, writer, self.back))
        except* OSError:
            pass  # either end went away: so does the other
        finally:
            writer.close()
            if onward is not None:
                self._connections.discard((writer, onward))
                onward.close()


class Links:
    """All relays between the nodes of one cluster: one for each that dials and each dialled."""

    def __init__(self, nodes: Iterable[str]) -> None:
        self._nodes = tuple(nodes)
        self._relays: dict[tuple[str, str], Relay] = {}
        self._dialled: Future[dict[str, dict[str, str]]] = Future()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._is_over = asyncio.Event()
        self._thread = threading.Thread(target=self._run, name="links")

    async def listen(self) -> dict[str, dict[str, str]]:
        """Start every relay; for each node the addresses under which it dials its peers.

        That of the node itself is among them: it tells it to others when the members change.
        """
        self._thread.start()
        return await asyncio.wrap_future(self._dialled)

    def lead_to(self, addresses: dict[str, str]) -> None:
        """Tell the relays where the nodes really listen."""
        for (_, peer), relay in self._relays.items():
            relay.lead_to(addresses[peer])

    def address(self, node: str) -> str:
        """What a node tells others as its own."""
        return self._dialled.result()[node][node]

    def ask_who_dials(self, who: WhoDials) -> None:
        """From now on anybody may dial any relay. Whoever is no node is hung up on."""

        def relay_of(peer: str, near: Address, far: Address) -> Relay | None:
            return self._relays.get((who(near, far), peer))

        for (_, peer), relay in self._relays.items():
            relay.relay_of = partial(relay_of, peer)

    def cut(self, one: str, other: str) -> None:
        """Separate two nodes, whoever dialled."""
        self._in_loop(self._relays[one, other].cut, self._relays[other, one].cut)

    def heal_link(self, one: str, other: str) -> None:
        """Join two nodes again, whoever dialled."""
        self._in_loop(self._relays[one, other].heal, self._relays[other, one].heal)

    def cut_way(self, source: str, target: str) -> None:
        """Let nothing that `source` says reach `target`, whoever dialled."""
        self._in_loop(*(way.cut for way in self._ways(source, target)))

    def heal_way(self, source: str, target: str) -> None:
        """Let it reach it again, after what waited."""
        self._in_loop(*(way.heal for way in self._ways(source, target)))

    def cut_dialled(self, caller: str, peer: str) -> None:
        """Cut the connections that `caller` dials, both ways; those that `peer` dials live."""
        self._in_loop(self._relays[caller, peer].cut)

    def slow(
        self,
        one: str,
        other: str,
        *,
        delay_s: tuple[float, float] = (0.0, 0.0),
        bytes_per_s: float = 0.0,
    ) -> None:
        """As `Way.slow`, both ways; without bounds: as before."""
        for way in (*self._ways(one, other), *self._ways(other, one)):
            self._in_loop(partial(way.slow, delay_s=delay_s, bytes_per_s=bytes_per_s))

    def lose(self, one: str, other: str, *, share: float = 0.0, above_bytes: int = 0) -> None:
        """As `Way.lose`, both ways; without numbers: nothing any more."""
        for way in (*self._ways(one, other), *self._ways(other, one)):
            self._in_loop(partial(way.lose, share=share, above_bytes=above_bytes))

    def reset(self, one: str, other: str) -> None:
        """Break every connection between two nodes."""
        self._in_loop(self._relays[one, other].reset, self._relays[other, one].reset)

    def isolate(self, node: str) -> None:
        """Separate a node from all others."""
        for other in self._nodes:
            if other != node:
                self.cut(node, other)

    def heal(self) -> None:
        """Undo every cut."""
        self._in_loop(*(relay.heal for relay in self._relays.values()))

    def passed(self, one: str, other: str) -> int:
        """Bytes that went between two nodes so far: shows that a cut was one."""
        return self.passed_way(one, other) + self.passed_way(other, one)

    def passed_way(self, source: str, target: str) -> int:
        """Those of them that `source` said."""
        return sum(way.bytes_passed for way in self._ways(source, target))

    def passed_dialled(self, caller: str, peer: str) -> int:
        """Those of them that went on connections which `caller` dialled."""
        relay = self._relays[caller, peer]
        return relay.there.bytes_passed + relay.back.bytes_passed

    def held(self, one: str, other: str) -> int:
        """Bytes and callers that a cut between two nodes stopped: shows that it hit something."""
        callers = sum(self._relays[pair].callers_held for pair in ((one, other), (other, one)))
        return callers + self.held_way(one, other) + self.held_way(other, one)

    def held_way(self, source: str, target: str) -> int:
        """Those of the bytes that `source` said."""
        return sum(way.bytes_held for way in self._ways(source, target))

    def late_s(self, one: str, other: str) -> float:
        """How long all that went between two nodes was late, in sum, because they were slow."""
        ways = (*self._ways(one, other), *self._ways(other, one))
        return sum(way.late_s for way in ways)

    def stalls(self, one: str, other: str) -> int:
        """How often a connection between two nodes waited for a packet that was lost."""
        return sum(way.stalls for way in (*self._ways(one, other), *self._ways(other, one)))

    def resets(self, one: str, other: str) -> int:
        """Connections between two nodes that were broken."""
        pairs = ((one, other), (other, one))
        return sum(self._relays[pair].connections_reset for pair in pairs)

    def _ways(self, source: str, target: str) -> tuple[Way, Way]:
        return self._relays[source, target].there, self._relays[target, source].back

    async def close(self) -> None:
        """Close every relay and drop all connections."""
        if self._thread.is_alive():
            self._in_loop(self._is_over.set)
            await asyncio.to_thread(self._thread.join)

    def _in_loop(self, *deeds: Callable[[], None]) -> None:
        """Do this in the loop of the relays; returns when it is done."""
        assert self._loop is not None
        done: Future[None] = Future()

        def do() -> None:
            for deed in deeds:
                deed()
            done.set_result(None)

        self._loop.call_soon_threadsafe(do)
        done.result(timeout=30)

    def _run(self) -> None:
        asyncio.run(self._relay())

    async def _relay(self) -> None:
        self._loop = asyncio.get_running_loop()
        dialled: dict[str, dict[str, str]] = {node: {} for node in self._nodes}
        for node in self._nodes:
            for peer in self._nodes:
                relay = self._relays[node, peer] = Relay()
                dialled[node][peer] = relay.listen()
        self._dialled.set_result(dialled)
        await self._is_over.wait()
        for relay in self._relays.values():
            await relay.close()


async def _turns(count: int = 5) -> None:
    """Let the loop go on with what it has begun."""
    for _ in range(count):
        await asyncio.sleep(0)
