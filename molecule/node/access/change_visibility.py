"""Decide which entries of the change history a caller with limited rights may see."""

from typing import Final

from molecule.cluster.state.records.operator_controls import ChangeRecord
from molecule.node.access import visibility

_INFRASTRUCTURE_KINDS: Final = frozenset(
    {"drain", "leader", "maintenance", "membership", "node", "upgrade"}
)
_PROCESS_KINDS: Final = frozenset({"deployment", "log_level", "rollback"})
_PROCESS_LABELS: Final = frozenset({"key of", "process", "trigger"})


def is_visible(entry: ChangeRecord) -> bool:
    """Return whether the entry concerns the nodes, or a visible environment or process.

    A subject has the form `[LABEL ]ENVIRONMENT/NAME`, or is the name of an environment or a node.
    """
    if not visibility.is_limited() or entry.kind in _INFRASTRUCTURE_KINDS:
        return True
    if entry.kind == "settings":
        return visibility.includes(entry.subject)
    head, slash, name = entry.subject.partition("/")
    label, _, environment = head.rpartition(" ")
    is_process = entry.kind in _PROCESS_KINDS or label in _PROCESS_LABELS
    return bool(slash) and visibility.includes(environment, name if is_process else "")
