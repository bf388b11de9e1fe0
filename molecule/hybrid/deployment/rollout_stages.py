"""Decide how far a rollout may go. This module is pure: observations and the time are arguments."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final, Literal

from molecule.node.access.records.record_store import RecordKind
from molecule.node.access.records.site_attachment_records import Attachment

SiteState = Literal["deployed", "pending", "refused", "unknown"]

_PARTS_MAX: Final = 2000
"""Keeps a rollout within the size of a record."""


@dataclass(frozen=True, slots=True)
class Halt:
    """The site that stopped a rollout.

    A halt for `failures` lasts until an operator acts. A halt for `refused` also ends when the
    site accepts the deployment.
    """

    cause: Literal["failures", "refused"]
    site: str


@dataclass(frozen=True, slots=True)
class Rollout:
    """The progress of one release through the stages. The record has the environment's name."""

    release: str
    stages: tuple[str, ...]
    started_at_ms: int
    unproven_since_ms: int
    """The start of the oldest change that has not reached the last stage.

    A release includes the changes of a halted one before it, so those are watched again.
    """
    stage: int = 0
    """The index of the last stage that has started."""
    soak_started_at_ms: int = 0
    halt: Halt | None = None
    resumes: int = 0
    parts: tuple[str, ...] = ()
    """A digest for each part of the release, such as its settings or one process's version."""
    proven_parts: tuple[str, ...] = ()
    """The parts of the earlier releases that reached the last stage, most recent first."""

    @property
    def is_in_last_stage(self) -> bool:
        """Whether every site may receive the release."""
        return self.stage >= len(self.stages)

    @property
    def has_failed(self) -> bool:
        """Whether failed executions halted the rollout."""
        return self.halt is not None and self.halt.cause == "failures"

    def reaches(self, stage: int) -> bool:
        """Return whether a site of this stage may receive the release now."""
        return stage <= self.stage and not self.has_failed


ROLLOUTS: Final = RecordKind("rollout", Rollout)


@dataclass(frozen=True, slots=True)
class SiteProgress:
    """The last observation of a site, compared with the release that is being rolled out."""

    site: str
    stage: int
    state: SiteState
    failures: int = 0
    observed_at_ms: int = 0


def start(
    previous: Rollout | None,
    release: str,
    attachment: Attachment,
    now_ms: int,
    parts: tuple[str, ...] = (),
) -> Rollout:
    """Return the rollout of a release. A rollback starts in the last stage.

    A release is a rollback if each of its parts has reached the last stage before. It therefore
    never carries another, unproven change past the stages.
    """
    parts = parts if len(parts) <= _PARTS_MAX else ()
    rollout = _continue_or_restart(previous, release, attachment, now_ms)
    if rollout is previous and rollout.parts == parts:
        return rollout
    rollout = replace(rollout, parts=parts)
    if previous is None:
        return rollout
    if previous.release == release:
        return replace(rollout, proven_parts=previous.proven_parts)
    passed = previous.parts if previous.is_in_last_stage else ()
    proven = dict.fromkeys((*passed, *previous.proven_parts))
    if parts and proven.keys() >= set(parts):
        rollout = _enter(rollout, len(rollout.stages))
        for part in set(previous.parts) - set(parts):
            proven.pop(part, None)  # A version that was rolled back has to pass the stages again.
    return replace(rollout, proven_parts=tuple(proven)[:_PARTS_MAX])


def _continue_or_restart(
    previous: Rollout | None, release: str, attachment: Attachment, now_ms: int
) -> Rollout:
    if previous and (previous.release, previous.stages) == (release, attachment.stages):
        return previous
    if previous is None or previous.is_in_last_stage:
        return Rollout(release, attachment.stages, now_ms, now_ms)
    # Changing only the stages must not hide the failures that the release has had.
    started_at_ms = previous.started_at_ms if previous.release == release else now_ms
    return Rollout(release, attachment.stages, started_at_ms, previous.unproven_since_ms)


def advance(
    rollout: Rollout, attachment: Attachment, sites: Sequence[SiteProgress], now_ms: int
) -> Rollout:
    """Return the rollout after starting or ending a soak, starting a stage, or halting."""
    if rollout.has_failed or not sites:
        return rollout
    if all(site.state == "deployed" for site in sites):
        return _enter(rollout, len(rollout.stages))  # No site is left to protect.
    current = [site for site in sites if site.stage == rollout.stage or rollout.is_in_last_stage]
    rollout = replace(rollout, halt=_find_halt(rollout, attachment, current))
    is_deployed = all(site.state == "deployed" for site in current)
    if rollout.halt or rollout.is_in_last_stage or not is_deployed:
        return rollout
    if attachment.soak_ms and current:
        if not rollout.soak_started_at_ms:
            return replace(rollout, soak_started_at_ms=now_ms)
        # Silence is not success, so each site must be heard from after the soak time.
        ends_at_ms = rollout.soak_started_at_ms + attachment.soak_ms
        if any(site.observed_at_ms < ends_at_ms for site in current):
            return rollout
    return advance(_enter(rollout, rollout.stage + 1), attachment, sites, now_ms)


def resume(rollout: Rollout) -> Rollout:
    """Return the rollout in its next stage, whatever the current stage is waiting for."""
    stage = min(rollout.stage + 1, len(rollout.stages))
    return replace(_enter(rollout, stage), resumes=rollout.resumes + 1)


def _enter(rollout: Rollout, stage: int) -> Rollout:
    return replace(rollout, stage=stage, soak_started_at_ms=0, halt=None)


def _find_halt(
    rollout: Rollout, attachment: Attachment, sites: Sequence[SiteProgress]
) -> Halt | None:
    failures = sum(site.failures for site in sites)
    if not rollout.is_in_last_stage and failures > attachment.failures_max:
        return Halt("failures", max(sites, key=lambda site: site.failures).site)
    for site in sites:
        halt = Halt("refused", site.site)
        # A new leader has no observations yet.
        if site.state == "refused" or (site.state == "unknown" and rollout.halt == halt):
            return halt
    return None
