"""The result of a required replay, and the ID with which a user accepts it.

The ID names the compared versions and the worst verdict. It leaves out the counts, because
executions keep arriving between a refusal and the request that accepts it.

From best to worst, the verdicts are `incomplete`, `different` and `failing`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final, Protocol

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.model.errors import ReplayNotAccepted
from molecule.model.operations.replays import REPLAY
from molecule.model.responses.replays import ReplayVerdict
from molecule.node.access.records.promotion_records import ChangeSet, Content

_BY_SEVERITY: Final = ("empty", "same", "incomplete", "different", "failing")
_PASSING: Final = ("empty", "same")
_LISTED_MAX: Final = 20


@dataclass(frozen=True, slots=True)
class ProcessReplay:
    """The verdict on one process, with its counts as a sentence."""

    process: str
    verdict: ReplayVerdict
    summary: str


@dataclass(frozen=True, slots=True)
class ReplayFindings:
    """The verdicts on all processes that one change affects."""

    digest: str
    processes: tuple[ProcessReplay, ...]
    summary: str
    lifts_requirement: bool = False

    @property
    def verdict(self) -> str:
        """The worst verdict."""
        return max((one.verdict for one in self.processes), key=_BY_SEVERITY.index, default="empty")

    @property
    def passes(self) -> bool:
        """Whether the change needs no acceptance."""
        return self.verdict in _PASSING and not self.lifts_requirement

    def is_covered_by(self, acceptance: str) -> bool:
        """Return whether an ID accepts this change with this verdict, or with a worse one."""
        covering = _BY_SEVERITY[_BY_SEVERITY.index(self.verdict) :]
        lifting = {True, self.lifts_requirement}
        return acceptance in {self._id(each, lifts=lifts) for each in covering for lifts in lifting}

    def settle(self, change: ChangeSet, actor: Actor, acceptance: str) -> ChangeSet:
        """Return the change with these findings. Raises `ReplayNotAccepted`."""
        change = replace(change, replay=self.summary)
        if self.passes or self.is_covered_by(change.replay_acceptance):
            return change
        if not self.is_covered_by(acceptance):
            raise self._refusal(change.content.environment, actor, acceptance)
        return replace(change, replay_acceptance=acceptance, replay_accepted_by=actor.subject)

    def _id(self, verdict: str, *, lifts: bool) -> str:
        return f"{self.digest[:12]}-{verdict}{'-off' * lifts}"

    def _refusal(self, environment: str, actor: Actor, offered: str) -> ReplayNotAccepted:
        unmet = [one for one in self.processes if one.verdict not in _PASSING]
        unmet.sort(key=lambda one: -_BY_SEVERITY.index(one.verdict))
        lines = [
            f"{one.process}: {one.summary}"
            for one in unmet
            if policy.allows(actor, REPLAY.permission, Resource(environment, one.process))
        ][:_LISTED_MAX]
        if len(lines) < len(unmet):
            lines.append(f"in total: {self.summary}")
        if self.lifts_requirement:
            lines.append("the change turns require_replay off")
        wanted = self._id(self.verdict, lifts=self.lifts_requirement)
        stale = f"{offered} accepts another change or a better result; " if offered else ""
        heading = f"nothing was deployed, because {environment} requires replay:"
        advice = f"{stale}if this is intended, repeat the command with --accept-replay {wanted}"
        message = "\n".join([heading, *lines, advice])
        return ReplayNotAccepted(message, accept_replay=wanted, results=lines)


class ReplayCheck(Protocol):
    """Replays a change on the server."""

    async def findings(
        self, content: Content, settings: bytes, packages: Mapping[str, bytes]
    ) -> ReplayFindings | None:
        """Return None unless the environment requires replay, before or after the change."""
        ...
