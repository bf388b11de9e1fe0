"""Make the recording target fail, respond late, or apply an effect and drop the response."""

import asyncio
import random
from dataclasses import dataclass, field
from typing import Any, Final

from aiohttp import web

from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed
from chaos.runner.site import Site
from chaos.runner.target import Mood
from chaos.workloads.workload import EFFECT_TIMEOUT_MAX_S, STEP_TIMEOUT_S
from molecule.cli.waiting import NotInTime, until

_SECONDS: Final = (2.0, 8.0)
_HIT_WITHIN_S: Final = 20.0
_LOOK_S: Final = 0.05
_TOO_LATE_FOR_S: Final = (1.0, 3.0)


@dataclass(slots=True)
class Moody:
    """Changes the behaviour of the target for a while."""

    kind: str
    mood: Mood
    seconds: float
    nodes: tuple[str, ...] = ()
    unseats: bool = False
    hits_within_s: float = _HIT_WITHIN_S
    _before: int = 0

    async def begin(self, site: Site) -> None:
        """Apply the behaviour to all further calls."""
        self._before = site.target.hits
        site.target.mood = self.mood

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that at least one call was affected."""

        async def look() -> int | None:
            return site.target.hits - self._before or None

        try:
            await until(look, what="an affected call", within_s=self.hits_within_s)
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        await asyncio.sleep(self.seconds)
        return {"calls_harmed": site.target.hits - self._before}

    async def end(self, site: Site) -> None:
        """Restore normal behaviour."""
        site.target.mood = Mood()


@dataclass(slots=True)
class TooLate:
    """Applies effects immediately but withholds the responses until the callers time out."""

    seconds: float
    """The duration of the fault, counted from the first call."""
    kind: str = "target_answers_too_late"
    nodes: tuple[str, ...] = ()
    unseats: bool = False
    hits_within_s: float = _HIT_WITHIN_S
    held_s_max: float = EFFECT_TIMEOUT_MAX_S + 1.0
    timed_out_s: float = STEP_TIMEOUT_S / 2
    """A caller that disconnects sooner did not time out. This is half the step timeout, because a
    busy target notices arrivals late.
    """
    _held: int = 0
    _over: int = 0
    _given_up: list[tuple[str, float]] = field(default_factory=list)

    async def begin(self, site: Site) -> None:
        """Start withholding responses."""
        site.target.holders.append(self._hold)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that at least one caller timed out and disconnected before its response."""

        async def has_met() -> int | None:
            return self._held or None

        async def is_over() -> bool | None:
            return self._over == self._held or None

        try:
            await until(has_met, what="a call with an effect", within_s=self.hits_within_s)
            await asyncio.sleep(self.seconds)
            await self.end(site)
            await until(
                is_over, what="the last held response", within_s=self.held_s_max + _HIT_WITHIN_S
            )
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        if not self._given_up:
            raise NotConfirmed(f"none of {self._held} callers timed out")
        return {
            "calls_held": self._held,
            "calls_given_up": len(self._given_up),
            "steps": sorted({step for step, _ in self._given_up}),
            "waited_s_max": round(max(waited_s for _, waited_s in self._given_up), 1),
        }

    async def end(self, site: Site) -> None:
        """Stop withholding responses."""
        if self._hold in site.target.holders:
            site.target.holders.remove(self._hold)

    async def _hold(self, request: web.Request) -> None:
        self._held += 1
        clock = asyncio.get_running_loop().time
        began_s = clock()
        # a handler is not notified of a disconnect
        while request.transport is not None and clock() - began_s < self.held_s_max:  # noqa: ASYNC110
            await asyncio.sleep(_LOOK_S)
        waited_s = clock() - began_s
        if request.transport is None and waited_s >= self.timed_out_s:
            self._given_up.append((request.match_info["step"], waited_s))
        self._over += 1


def _of(kind: str, rng: random.Random) -> Fault:
    mood = {
        "target_fails": Mood(fails=0.5),
        "target_loses_answers": Mood(loses_answer=0.5),
        "target_is_slow": Mood(delay_s=rng.choice((0.5, 2.0))),
    }[kind]
    return Moody(kind, mood, round(rng.uniform(*_SECONDS), 1))


_MOODS: Final = tuple(
    FaultKind(kind, (Aim.TARGET,), lambda rng, _, __, kind=kind: _of(kind, rng))  # type: ignore[misc]
    for kind in ("target_fails", "target_loses_answers", "target_is_slow")
)
KINDS: Final = (
    *_MOODS,
    FaultKind(
        "target_answers_too_late",
        (Aim.TARGET,),
        lambda rng, _, __: TooLate(rng.choice(_TOO_LATE_FOR_S)),
        is_long=True,
        is_alone=True,  # a killed caller also disconnects
    ),
)
