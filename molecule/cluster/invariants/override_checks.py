"""Check the invariants of overrides, bulk actions and change history for `state_checks.py`."""

from collections.abc import Iterator

from molecule.cluster.handlers.administration import bulk_commands
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records import operator_controls


def violations(state: ClusterState) -> Iterator[str]:
    """Yield a description of each violated invariant."""
    controls = state.controls
    for name in state.triggers:
        if name in controls.triggers or controls.maintenance is not None:
            yield f"the trigger of {name} is running although an operator has paused it"
    orphaned = [name for name in controls.orders if name not in state.groups]
    yield from (f"a trigger order exists for the unknown group {name}" for name in orphaned)
    if list(controls.history) != sorted(controls.history):
        yield "the change history is out of order"
    if len(controls.history) > operator_controls.HISTORY_ENTRIES_MAX:
        yield f"the change history has too many entries: {len(controls.history)}"
    for action in controls.bulks.values():
        open_ = [number for number, outcome in enumerate(action.outcomes) if not outcome]
        if len(action.items) != len(action.outcomes) or len(action.item_indexes) != len(
            action.items
        ):
            yield f"the items of bulk action {action.id} and their outcomes differ"
        if action.next_index != min(open_, default=len(action.items)):
            yield (
                f"bulk action {action.id} is at index {action.next_index}, but its first open "
                f"item is {open_[:1]}"
            )
        if not open_ and not action.is_finished:
            yield f"bulk action {action.id} has no open items but is not finished"
    if len(bulk_commands.running(state)) > bulk_commands.RUNNING_MAX:
        yield "too many bulk actions are running"
