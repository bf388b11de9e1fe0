"""Kill or slow down the real database and broker, or drop their responses.

To drop a response, the proxy breaks every connection at the moment the server sends data. That
often happens in the middle of a transaction, and sometimes just after a commit.
"""

import asyncio
import random
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Final

from chaos.faults.base import Fault, FaultKind, NotConfirmed, VictimRole
from chaos.runner import servers
from chaos.runner.cluster_under_test import ClusterUnderTest, Requirement
from chaos.runner.servers import Server

_SECONDS: Final = (2.0, 8.0)
_DELAYS_S: Final = (0.1, 0.5)
_BETWEEN_S: Final = (0.02, 0.4)
"""The pause between two dropped responses, which lets some calls finish."""
_HIT_WITHIN_S: Final = 20.0
_NAMES: Final = {VictimRole.DATABASE: servers.DATABASE, VictimRole.BROKER: servers.BROKER}


@dataclass(slots=True)
class ServerFault:
    """Base class of faults that target an external server."""

    aim: VictimRole
    seconds: float
    nodes: tuple[str, ...] = ()
    unseats: bool = False
    hits_within_s: float = _HIT_WITHIN_S

    def server(self, cluster: ClusterUnderTest) -> Server:
        """Return the targeted server, or the other one if the run has only that."""
        return cluster.servers.get(_NAMES[self.aim]) or next(iter(cluster.servers.values()))


@dataclass(slots=True)
class KillServer(ServerFault):
    """Kills the server, which later restarts from its data on disk."""

    kind: str = "server_killed"

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Kill the server without a clean shutdown."""
        await self.server(cluster).program.kill()

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that the server's port refuses connections."""
        server = self.server(cluster)
        try:
            _, writer = await asyncio.open_connection("127.0.0.1", server.program.port)
        except OSError as error:
            await asyncio.sleep(self.seconds)
            return {"server": server.name, "refused": type(error).__name__}
        writer.close()
        raise NotConfirmed(f"the {server.name} is still listening")

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Restart the server and wait until it responds."""
        await self.server(cluster).program.start()


@dataclass(slots=True)
class SlowServer(ServerFault):
    """Delays every response of the server."""

    delay_s: float = _DELAYS_S[0]
    kind: str = "server_is_slow"
    _before: int = 0

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Start delaying responses."""
        proxy = self.server(cluster).proxy
        self._before, proxy.delay_s = proxy.harmed, self.delay_s

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that at least one response was delayed."""
        server = self.server(cluster)
        end_s = time.monotonic() + self.hits_within_s
        await asyncio.sleep(self.seconds)
        while server.proxy.harmed == self._before:
            if time.monotonic() > end_s:
                raise NotConfirmed(f"the {server.name} received no request")
            await asyncio.sleep(_BETWEEN_S[0])
        return {"server": server.name, "answers_late": server.proxy.harmed - self._before}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Stop delaying responses."""
        self.server(cluster).proxy.delay_s = 0.0


@dataclass(slots=True)
class DropServerResponses(ServerFault):
    """Repeatedly breaks the connections when the server responds, after it did the work."""

    rng: random.Random = field(default_factory=random.Random)
    kind: str = "server_loses_answers"

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Arm the proxy to drop the next response."""
        proxy = self.server(cluster).proxy
        proxy.lost.clear()
        proxy.cuts_answers = True

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Keep dropping responses for the duration, and confirm that at least one was lost."""
        server, lost = self.server(cluster), 0
        proxy, end_s = server.proxy, time.monotonic() + self.seconds
        try:
            while not lost or time.monotonic() < end_s:
                async with asyncio.timeout(self.hits_within_s):
                    await proxy.lost.wait()
                lost += 1
                proxy.cuts_answers = False
                await asyncio.sleep(self.rng.uniform(*_BETWEEN_S))
                proxy.lost.clear()
                proxy.cuts_answers = True
        except TimeoutError:
            if not lost:
                raise NotConfirmed(
                    f"the {server.name} sent no response that could be dropped"
                ) from None
        return {"server": server.name, "answers_lost": lost}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Stop dropping responses."""
        self.server(cluster).proxy.cuts_answers = False


def _make_kill(rng: random.Random, _: tuple[str, ...], aim: VictimRole) -> Fault:
    return KillServer(aim, round(rng.uniform(*_SECONDS) / 2, 1))


def _make_slow(rng: random.Random, _: tuple[str, ...], aim: VictimRole) -> Fault:
    return SlowServer(aim, round(rng.uniform(*_SECONDS), 1), delay_s=rng.choice(_DELAYS_S))


def _make_drop_responses(rng: random.Random, _: tuple[str, ...], aim: VictimRole) -> Fault:
    return DropServerResponses(
        aim, round(rng.uniform(*_SECONDS), 1), rng=random.Random(rng.random())
    )


def _kind(
    name: str, make: Callable[[random.Random, tuple[str, ...], VictimRole], Fault]
) -> FaultKind:
    return FaultKind(name, tuple(_NAMES), make, needs=frozenset({Requirement.SERVERS}))


KINDS: Final = (
    _kind("server_killed", _make_kill),
    _kind("server_is_slow", _make_slow),
    _kind("server_loses_answers", _make_drop_responses),
)
