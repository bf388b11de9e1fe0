"""Execute one chaos run: submit work, inject and heal faults, and read the final state.

Invariant: each fault is healed before the next one is injected and before the run ends, however it
ends. Each fault is written to the file of unhealed faults before it is injected.
"""

import asyncio
import random
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from molecule.chaos import final, means
from molecule.chaos.asking import Clients, Site, Work
from molecule.chaos.faults import Fault, Kind, NotConfirmed, NotHealed
from molecule.chaos.foreign import Hooked
from molecule.chaos.healing import Sheet, Unhealed
from molecule.chaos.history import Recording
from molecule.chaos.means import Means, Members, Strike
from molecule.chaos.processes import Freeze, Kill, KillWorker
from molecule.chaos.records import (
    Answered,
    FaultBegan,
    FaultConfirmed,
    FaultEnded,
    FaultUnconfirmed,
    Invoked,
    Outcome,
    Phase,
    PhaseBegan,
    Trouble,
)
from molecule.cli.local import LocalCluster

_BASE_S: Final = 2.0
_CALM_S: Final = 3.0
_BETWEEN_S: Final = (0.5, 2.0)
_DOWN_S: Final = (0.5, 3.0)
_FREEZES_S: Final = (1.0, 2.0, 5.0)
_LOOK_S: Final = 0.2
_READY_S: Final = 5.0
_AT_WORK_WITHIN_S: Final = 30.0
"""On an overloaded machine, the first response can take longer than the warm-up."""
_RECOVERED_WITHIN_S: Final = 90.0
_WHOLE_WITHIN_S: Final = 120.0


@dataclass(frozen=True, slots=True)
class Order:
    """The parameters of a run."""

    seed: int
    minutes: float
    kinds: tuple[Kind, ...]
    work: Work
    ended_within_s: float = final.ENDED_WITHIN_S


class Run:
    """A single-use chaos run against one cluster."""

    def __init__(
        self,
        order: Order,
        *,
        site: Site,
        local: LocalCluster | None,
        means: Means,
        recording: Recording,
        sheet: Sheet,
        say: Callable[[str], None],
    ) -> None:
        self._order = order
        self._site = site
        self._local = local
        self._means = means
        self._recording = recording
        self._sheet = sheet
        self._say = say
        # a reproducible plan, not a secret
        self._rng = random.Random(order.seed)  # noqa: S311

    async def play(self, nodes: tuple[str, ...]) -> None:
        """Run all phases. The caller has already written the header to the history."""
        await self._leave_alone()
        stopping = asyncio.Event()
        clients = Clients(self._site, self._recording, self._order.work, stopping)
        async with asyncio.TaskGroup() as group:
            group.create_task(clients.work_on())
            try:
                await asyncio.sleep(_BASE_S)
                self._recording.add(PhaseBegan, phase=Phase.FAULTS)
                if await self._is_at_work():
                    await self._strike_all()
                self._recording.add(PhaseBegan, phase=Phase.CALM)
                await asyncio.sleep(_CALM_S)
            finally:
                stopping.set()
        self._recording.add(PhaseBegan, phase=Phase.FINAL)
        self._say("fault injection has finished; reading the final state")
        await final.read_all(
            self._site, self._recording, nodes, ended_within_s=self._order.ended_within_s
        )

    async def _leave_alone(self) -> None:
        """Exclude addresses that are not ready before the first fault from requests and checks."""
        site = self._site
        ready = [url for url in site.urls if await final.takes_work(site, url, within_s=_READY_S)]
        others = [url for url in site.urls if url not in ready]
        if ready and others:
            self._say(f"excluded because not ready before the first fault: {', '.join(others)}")
            self._site = Site(tuple(ready), site.http)

    async def _is_at_work(self) -> bool:
        """Wait for the first accepted submission; without one, faults would prove nothing."""
        end_s = time.monotonic() + _AT_WORK_WITHIN_S
        while True:
            is_last = time.monotonic() > end_s
            answers = [record for record in self._recording.records if isinstance(record, Answered)]
            if any(answer.outcome is Outcome.OK for answer in answers):
                return True
            if is_last:
                break
            await asyncio.sleep(_LOOK_S)
        codes = ", ".join(sorted({answer.code for answer in answers})) or "no response"
        self._trouble(
            f"no submission was accepted during the warm-up ({codes}), so no fault was injected"
        )
        return False

    async def _strike_all(self) -> None:
        """Inject faults until the time is up and each kind has been injected at least once."""
        end_s = time.monotonic() + self._order.minutes * 60
        kinds = _turns(self._order.kinds, self._rng)
        count = 0
        while count < len(self._order.kinds) or time.monotonic() < end_s:
            count += 1
            strike = await self._aimed(next(kinds))
            if strike is None:
                return
            await self._one(strike)
            if not await self._accepts_again():
                return
            await asyncio.sleep(self._rng.uniform(*_BETWEEN_S))

    async def _aimed(self, kind: Kind) -> Strike | None:
        """Choose victims, waiting until the cluster can tolerate their loss."""
        end_s = time.monotonic() + _WHOLE_WITHIN_S
        while time.monotonic() < end_s:
            status = await self._site.status()
            members = Members.told(status or {})
            if members.leader:
                strike = means.strike(self._means, members, kind, self._rng)
                if strike is not None:
                    return strike
            await asyncio.sleep(_LOOK_S)
        self._trouble(f"cannot inject another {kind} fault: the cluster cannot lose a node")
        return None

    async def _one(self, strike: Strike) -> None:
        number = self._recording.next_fault()
        self._say(f"{number}: {strike.kind} {' '.join(strike.nodes)} ({strike.aim})")
        fault, unhealed = self._made(number, strike)
        self._sheet.begin(unhealed)
        self._recording.add(
            FaultBegan,
            fault=number,
            fault_kind=strike.kind.value,
            aim=strike.aim.value,
            nodes=strike.nodes,
            means=strike.by,
        )
        try:
            await fault.begin()
            evidence = await fault.confirm()
            self._recording.add(FaultConfirmed, fault=number, evidence=evidence)
        except NotConfirmed as reason:
            self._say(f"   not confirmed: {reason}")
            self._recording.add(FaultUnconfirmed, fault=number, why=str(reason))
        finally:
            await self._heal(fault, number)

    async def _heal(self, fault: Fault, number: int) -> None:
        """Heal a fault completely, and only then propagate any cancellation.

        The run is cancelled by a signal or by a failing client, for example on a full disk. `end`
        is safe to call again, so it is retried after each cancellation.
        """
        stopped: asyncio.CancelledError | None = None
        while True:
            try:
                await self._end(fault, number)
                break
            except asyncio.CancelledError as error:
                stopped = error
        if stopped is not None:
            raise stopped

    async def _end(self, fault: Fault, number: int) -> None:
        """Heal a fault. On failure, leave it in the fault file and let the run continue."""
        try:
            await fault.end()
        except NotHealed as error:
            self._say(f"   not healed: {error}")
            self._recording.add(FaultEnded, fault=number, healed=False, why=str(error))
        else:
            self._sheet.healed(number)
            self._recording.add(FaultEnded, fault=number)

    def _made(self, number: int, strike: Strike) -> tuple[Fault, Unhealed]:
        """Build the fault, and the record needed to heal it if this process is killed."""
        facts: dict[str, Any] = {
            "fault": number,
            "kind": strike.kind.value,
            "nodes": strike.nodes,
            "by": strike.by,
        }
        if strike.by == means.HOOK:
            given = self._means.hooks
            hook = given.by_kind[strike.kind]
            members = len(strike.nodes) > 1
            fault = Hooked(self._site, given, hook, strike.nodes, takes_majority=members)
            return fault, Unhealed(
                **facts, end=hook.end, timeout_s=given.timeout_s, folder=str(Path.cwd())
            )
        return self._of_processes(strike), Unhealed(**facts)

    def _of_processes(self, strike: Strike) -> Fault:
        if self._local is None:
            raise RuntimeError("process faults require a local cluster")
        match strike.kind:
            case Kind.KILL:
                return Kill(self._local, strike.nodes, round(self._rng.uniform(*_DOWN_S), 1))
            case Kind.KILL_WORKER:
                return KillWorker(self._local, strike.nodes[0])
            case Kind.FREEZE:
                return Freeze(self._local, strike.nodes, self._rng.choice(_FREEZES_S))
            case Kind.PARTITION:
                raise RuntimeError("a partition cannot be injected by signalling processes")

    async def _accepts_again(self) -> bool:
        """Wait until a submission that was sent after the fault is accepted."""
        since_us = self._recording.now_us()
        end_s = time.monotonic() + _RECOVERED_WITHIN_S
        while time.monotonic() < end_s:
            if _accepted_since(self._recording, since_us):
                return True
            await asyncio.sleep(_LOOK_S)
        self._trouble(f"no submission was accepted for {_RECOVERED_WITHIN_S:.0f} s after a fault")
        return False

    def _trouble(self, what: str) -> None:
        self._say(what)
        self._recording.add(Trouble, what=what)


def _turns(kinds: tuple[Kind, ...], rng: random.Random) -> Iterator[Kind]:
    """Yield the kinds endlessly, in a newly shuffled order on each pass."""
    while True:
        yield from rng.sample(kinds, len(kinds))


def _accepted_since(recording: Recording, since_us: int) -> bool:
    sent: set[int] = set()
    for record in recording.records[-2_000:]:
        if isinstance(record, Invoked) and record.at_us >= since_us:
            sent.add(record.operation)
        elif (
            isinstance(record, Answered)
            and record.outcome is Outcome.OK
            and record.operation in sent
        ):
            return True
    return False
