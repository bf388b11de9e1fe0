"""Keep the tally of a live execution, and post finished work to the daily balance."""

from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import ClusterState, Group
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution, ensure_progress
from molecule.model.naming import part_ids
from molecule.model.records.balance_sheets import DAY_MS, Posting


def record_tally(execution: Execution, packed: bytes) -> None:
    """Store the owner's record counts. A report without counts changes nothing."""
    if packed:
        ensure_progress(execution).tally = packed


def posting_of(execution: Execution, day: int) -> Posting | None:
    """Return an execution's counts so far, or None for a child whose parent counts its records."""
    if part_ids.parent_of(execution.id) is not None:
        return None
    packed = execution.progress.tally if execution.progress else b""
    is_repeat = execution.origin not in ("", execution.id)
    return Posting(
        day, execution.environment, execution.process, execution.state, packed, is_repeat
    )


def post_end(state: ClusterState, execution: Execution, changes: Changes) -> bytes:
    """Post an execution that has reached its final state, and return its packed tally."""
    posting = posting_of(execution, state.time_ms // DAY_MS)
    if posting is None or state.rules_version < replay_table.BALANCES:
        return b""
    changes.postings.append(posting)
    return posting.packed_tally


def post_set_aside(state: ClusterState, group: Group, count: int, changes: Changes) -> None:
    """Post records that a trigger rejected before they became executions."""
    if count > 0 and state.rules_version >= replay_table.BALANCES:
        day = state.time_ms // DAY_MS
        changes.postings.append(Posting(day, group.environment, group.process, set_aside=count))
