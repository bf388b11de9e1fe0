"""Check the invariants of overrides, bulk actions and change history for `state_checks.py`."""

from collections.abc import Iterator

from molecule.cluster import bulk, steering
from molecule.cluster.state import ClusterState


def broken(state: ClusterState) -> Iterator[str]:
    """Yield a description of each violated invariant."""
    known = state.steering
    for name in state.triggers:
        if name in known.triggers or known.maintenance is not None:
            yield f"the trigger of {name} is running although an operator has paused it"
    lost = [name for name in known.orders if name not in state.groups]
    yield from (f"a trigger order exists for the unknown group {name}" for name in lost)
    if list(known.happenings) != sorted(known.happenings):
        yield "the change history is out of order"
    if len(known.happenings) > steering.LINES_MAX:
        yield f"the change history has too many entries: {len(known.happenings)}"
    for one in known.bulks.values():
        open_ = [number for number, outcome in enumerate(one.outcomes) if not outcome]
        if len(one.items) != len(one.outcomes) or len(one.numbers) != len(one.items):
            yield f"the items of bulk action {one.id} and their outcomes differ"
        if one.place != min(open_, default=len(one.items)):
            yield (
                f"bulk action {one.id} is at index {one.place}, but its first open item is "
                f"{open_[:1]}"
            )
        if not open_ and not one.is_over:
            yield f"bulk action {one.id} has no open items but is not finished"
    if len(bulk.running(state)) > bulk.RUNNING_MAX:
        yield "too many bulk actions are running"
