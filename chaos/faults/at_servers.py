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

from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed
from chaos.runner import servers
from chaos.runner.servers import Server
from chaos.runner.site import Need, Site

_SECONDS: Final = (2.0, 8.0)
_DELAYS_S: Final = (0.1, 0.5)
_BETWEEN_S: Final = (0.02, 0.4)
"""The pause between two dropped responses, which lets some calls finish."""
_HIT_WITHIN_S: Final = 20.0
_NAMES: Final = {Aim.DATABASE: servers.DATABASE, Aim.BROKER: servers.BROKER}


@dataclass(slots=True)
class AtServer:
    """Base class of faults that target an external server."""

    aim: Aim
    seconds: float
    nodes: tuple[str, ...] = ()
    unseats: bool = False
    hits_within_s: float = _HIT_WITHIN_S

    def server(self, site: Site) -> Server:
        """Return the targeted server, or the other one if the run has only that."""
        return site.servers.get(_NAMES[self.aim]) or next(iter(site.servers.values()))


@dataclass(slots=True)
class Killed(AtServer):
    """Kills the server, which later restarts from its data on disk."""

    kind: str = "server_killed"

    async def begin(self, site: Site) -> None:
        """Kill the server without a clean shutdown."""
        await self.server(site).program.kill()

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that the server's port refuses connections."""
        server = self.server(site)
        try:
            _, writer = await asyncio.open_connection("127.0.0.1", server.program.port)
        except OSError as error:
            await asyncio.sleep(self.seconds)
            return {"server": server.name, "refused": type(error).__name__}
        writer.close()
        raise NotConfirmed(f"the {server.name} is still listening")

    async def end(self, site: Site) -> None:
        """Restart the server and wait until it responds."""
        await self.server(site).program.start()


@dataclass(slots=True)
class Slow(AtServer):
    """Delays every response of the server."""

    delay_s: float = _DELAYS_S[0]
    kind: str = "server_is_slow"
    _before: int = 0

    async def begin(self, site: Site) -> None:
        """Start delaying responses."""
        line = self.server(site).line
        self._before, line.delay_s = line.harmed, self.delay_s

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that at least one response was delayed."""
        server = self.server(site)
        end_s = time.monotonic() + self.hits_within_s
        await asyncio.sleep(self.seconds)
        while server.line.harmed == self._before:
            if time.monotonic() > end_s:
                raise NotConfirmed(f"the {server.name} received no request")
            await asyncio.sleep(_BETWEEN_S[0])
        return {"server": server.name, "answers_late": server.line.harmed - self._before}

    async def end(self, site: Site) -> None:
        """Stop delaying responses."""
        self.server(site).line.delay_s = 0.0


@dataclass(slots=True)
class LosesAnswers(AtServer):
    """Repeatedly breaks the connections when the server responds, after it did the work."""

    rng: random.Random = field(default_factory=random.Random)
    kind: str = "server_loses_answers"

    async def begin(self, site: Site) -> None:
        """Arm the proxy to drop the next response."""
        line = self.server(site).line
        line.lost.clear()
        line.cuts_answers = True

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Keep dropping responses for the duration, and confirm that at least one was lost."""
        server, lost = self.server(site), 0
        line, end_s = server.line, time.monotonic() + self.seconds
        try:
            while not lost or time.monotonic() < end_s:
                async with asyncio.timeout(self.hits_within_s):
                    await line.lost.wait()
                lost += 1
                line.cuts_answers = False
                await asyncio.sleep(self.rng.uniform(*_BETWEEN_S))
                line.lost.clear()
                line.cuts_answers = True
        except TimeoutError:
            if not lost:
                raise NotConfirmed(
                    f"the {server.name} sent no response that could be dropped"
                ) from None
        return {"server": server.name, "answers_lost": lost}

    async def end(self, site: Site) -> None:
        """Stop dropping responses."""
        self.server(site).line.cuts_answers = False


def _killed(rng: random.Random, _: tuple[str, ...], aim: Aim) -> Fault:
    return Killed(aim, round(rng.uniform(*_SECONDS) / 2, 1))


def _slow(rng: random.Random, _: tuple[str, ...], aim: Aim) -> Fault:
    return Slow(aim, round(rng.uniform(*_SECONDS), 1), delay_s=rng.choice(_DELAYS_S))


def _loses_answers(rng: random.Random, _: tuple[str, ...], aim: Aim) -> Fault:
    return LosesAnswers(aim, round(rng.uniform(*_SECONDS), 1), rng=random.Random(rng.random()))


def _kind(name: str, make: Callable[[random.Random, tuple[str, ...], Aim], Fault]) -> FaultKind:
    return FaultKind(name, tuple(_NAMES), make, needs=frozenset({Need.SERVERS}))


KINDS: Final = (
    _kind("server_killed", _killed),
    _kind("server_is_slow", _slow),
    _kind("server_loses_answers", _loses_answers),
)
