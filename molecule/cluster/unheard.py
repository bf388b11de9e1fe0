"""Whether an earlier holder of an execution may have sent what no checkpoint tells.

Its reason does not say so: each wait puts another one in its place. What stays true: only a holder
that ends its attempt to wait is known to have kept all that it sent.
"""

from typing import Final

from molecule.cluster import parts
from molecule.cluster.execution import Execution, progress_of
from molecule.cluster.state import ClusterState
from molecule.model import reasons

_RULES: Final = 6
"""Since these it is remembered; before, it is guessed."""

_MOVES: Final = reasons.OWNER_LOST | {
    *("node_returned", "hold_over", "released"),
    *("drained", "handed_back"),  # perhaps in the middle of a request
}
"""These tell it also of what moved before an upgrade was final."""


def note(state: ClusterState, execution: Execution) -> None:
    """The next holder goes on from a checkpoint behind which this one may have sent more."""
    if state.rules_version >= _RULES:
        progress_of(execution).is_unheard = True


def may_repeat(state: ClusterState, execution: Execution) -> bool:
    """True when what its holder sends may have been sent by an earlier one."""
    if execution.reason in _MOVES:
        return True
    if state.generation.number and _is_restored(state, execution):
        return True
    if state.rules_version < _RULES:
        # A doubt is waited for, and then that is the reason. Its intent is still there.
        return execution.reason == "cancelled" or bool(execution.intents)
    return execution.progress is not None and execution.progress.is_unheard


def _is_restored(state: ClusterState, execution: Execution) -> bool:
    """It may have gone on in the time that is forgotten, also by parts that are begun anew now."""
    return parts.whole(state, execution).accepted_at_ms <= state.generation.from_ms
