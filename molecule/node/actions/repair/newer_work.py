"""Find the executions that a repair could overwrite or race with, if the write log cannot."""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.naming.ids import ProcessName
from molecule.model.runtime.versions.repair_profile import RepairProfile, StepProfile
from molecule.node.actions.repair.neighbours import Neighbour, Neighbours
from molecule.node.actions.repair.sources import Owner
from molecule.repair.facts import NewerWork


def has_gap(state: ClusterState, owner: Owner, own: Neighbour) -> bool:
    """Return whether data that may be newer was written without a list of its records."""
    log = state.write_logs.get((owner[0], ProcessName(owner[1])))
    return not own.age[0] or (log is not None and own.age < log.unlisted)


def find(
    index: Neighbours, own: Neighbour, planned: list[Neighbour], *, is_logged: bool = False
) -> NewerWork:
    """Compare a repair with the index, and with the repairs that are planned before it.

    With `is_logged`, the write log orders the repairs of one input, so they may run concurrently.
    """
    others = (*index.running.values(), *planned)
    racing = list(_racing(own, [x for x in others if not is_logged or x.origin != own.origin]))
    return NewerWork(
        related=next(filter(None, (x.newer_than(own) for x in index.by_writes.values())), ""),
        is_complete=index.is_complete(own.age[0]),
        running=next((one.id for one in racing if one.is_repair), ""),
        running_newer=next((one.id for one in racing if one.age > own.age), ""),
    )


def without_log(
    index: Neighbours, own: Neighbour, planned: list[Neighbour], profile: RepairProfile
) -> NewerWork:
    """Compare a repair whose data is older than the write log, so that no record is known."""
    newer = find(index, own, planned)
    return replace(
        newer,
        unchecked=dict.fromkeys(profile.steps, newer.related),
        unlisted_rows=frozenset(profile.steps),
        must_rewrite=True,
    )


def under_other_keys(
    index: Neighbours, own: Neighbour, profile: RepairProfile, step: StepProfile
) -> tuple[str, bool]:
    """Find the writes that the log does not have under a step's key, which is new in its version.

    Return a newer execution that has sent one, and whether an attempt at the same input has.
    """
    rivals = [
        executions
        for steps, executions in index.by_writes.items()
        if any(_may_share_records(profile, step, other) for other in steps)
    ]
    newer = next(filter(None, (one.newer_than(own) for one in rivals)), "")
    return newer, any(one.has_same_input(own) for one in rivals)


def removal(index: Neighbours, own: Neighbour, step: StepProfile) -> str:
    """Return a newer execution that may have removed a step's record without naming it."""
    rivals = (
        executions.newer_than(own)
        for steps, executions in index.by_writes.items()
        if any(one.path in step.undone_removals for one in steps)
    )
    return next(filter(None, rivals), "")


def _may_share_records(profile: RepairProfile, step: StepProfile, other: StepProfile) -> bool:
    if other.logged_key:
        is_replaced = other.logged_key not in profile.logged_keys
        return is_replaced and not set(step.logged_targets).isdisjoint(other.logged_targets)
    # A step that is still there without a key is not the one that has got the new key.
    return other.path not in profile.steps or bool(profile.steps[other.path].logged_key)


def _racing(own: Neighbour, others: Iterable[Neighbour]) -> Iterator[Neighbour]:
    for other in others:
        is_before = other.is_queued and other.labels == own.labels
        if other.age <= own.age and (is_before or not other.is_repair):
            continue
        is_related = not (own.labels and other.labels and own.labels.isdisjoint(other.labels))
        if is_related and not own.shares_file_with(other):
            yield other
