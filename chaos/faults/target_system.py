"""Make the recording target fail, respond late, or apply an effect and drop the response."""

import asyncio
import random
from dataclasses import dataclass, field
from typing import Any, Final

from aiohttp import web

from chaos.faults.base import Fault, FaultKind, NotConfirmed, VictimRole
from chaos.runner.cluster_under_test import ClusterUnderTest
from chaos.runner.recording_target import TargetBehaviour
from chaos.workloads.base import EFFECT_TIMEOUT_MAX_S, STEP_TIMEOUT_S
from molecule.cli.client.polling import PollTimeout, poll_until

_SECONDS: Final = (2.0, 8.0)
_HIT_WITHIN_S: Final = 20.0
_POLL_S: Final = 0.05
_TOO_LATE_FOR_S: Final = (1.0, 3.0)


@dataclass(slots=True)
class TargetMisbehaves:
    """Changes the behaviour of the target for a while."""

    kind: str
    behaviour: TargetBehaviour
    seconds: float
    nodes: tuple[str, ...] = ()
    unseats: bool = False
    hits_within_s: float = _HIT_WITHIN_S
    _before: int = 0

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Apply the behaviour to all further calls."""
        self._before = cluster.target.hits
        cluster.target.behaviour = self.behaviour

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that at least one call was affected."""

        async def poll() -> int | None:
            return cluster.target.hits - self._before or None

        try:
            await poll_until(poll, what="an affected call", within_s=self.hits_within_s)
        except PollTimeout as error:
            raise NotConfirmed(str(error)) from None
        await asyncio.sleep(self.seconds)
        return {"calls_harmed": cluster.target.hits - self._before}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Restore normal behaviour."""
        cluster.target.behaviour = TargetBehaviour()


@dataclass(slots=True)
class TargetRespondsTooLate:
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
    _released: int = 0
    _timed_out: list[tuple[str, float]] = field(default_factory=list)

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Start withholding responses."""
        cluster.target.response_hooks.append(self._hold)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that at least one caller timed out and disconnected before its response."""

        async def has_held_call() -> int | None:
            return self._held or None

        async def is_over() -> bool | None:
            return self._released == self._held or None

        try:
            await poll_until(
                has_held_call, what="a call with an effect", within_s=self.hits_within_s
            )
            await asyncio.sleep(self.seconds)
            await self.end(cluster)
            await poll_until(
                is_over, what="the last held response", within_s=self.held_s_max + _HIT_WITHIN_S
            )
        except PollTimeout as error:
            raise NotConfirmed(str(error)) from None
        if not self._timed_out:
            raise NotConfirmed(f"none of {self._held} callers timed out")
        return {
            "calls_held": self._held,
            "calls_given_up": len(self._timed_out),
            "steps": sorted({step for step, _ in self._timed_out}),
            "waited_s_max": round(max(waited_s for _, waited_s in self._timed_out), 1),
        }

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Stop withholding responses."""
        if self._hold in cluster.target.response_hooks:
            cluster.target.response_hooks.remove(self._hold)

    async def _hold(self, request: web.Request) -> None:
        self._held += 1
        clock = asyncio.get_running_loop().time
        began_s = clock()
        # a handler is not notified of a disconnect
        while request.transport is not None and clock() - began_s < self.held_s_max:  # noqa: ASYNC110
            await asyncio.sleep(_POLL_S)
        waited_s = clock() - began_s
        if request.transport is None and waited_s >= self.timed_out_s:
            self._timed_out.append((request.match_info["step"], waited_s))
        self._released += 1


def _make_misbehaviour(kind: str, rng: random.Random) -> Fault:
    behaviour = {
        "target_fails": TargetBehaviour(failure_probability=0.5),
        "target_loses_answers": TargetBehaviour(drop_probability=0.5),
        "target_is_slow": TargetBehaviour(delay_s=rng.choice((0.5, 2.0))),
    }[kind]
    return TargetMisbehaves(kind, behaviour, round(rng.uniform(*_SECONDS), 1))


_MISBEHAVIOUR_KINDS: Final = tuple(
    FaultKind(
        kind,
        (VictimRole.TARGET,),
        lambda rng, _, __, kind=kind: _make_misbehaviour(kind, rng),  # type: ignore[misc]
    )
    for kind in ("target_fails", "target_loses_answers", "target_is_slow")
)
KINDS: Final = (
    *_MISBEHAVIOUR_KINDS,
    FaultKind(
        "target_answers_too_late",
        (VictimRole.TARGET,),
        lambda rng, _, __: TargetRespondsTooLate(rng.choice(_TOO_LATE_FOR_S)),
        is_long=True,
        is_exclusive=True,  # a killed caller also disconnects
    ),
)
