"""The replicated failover report: how a node loss was detected and what it affected.

`failover_tracking.py` fills in the reports.
"""

from dataclasses import dataclass, field
from typing import NamedTuple

from molecule.model.naming.ids import Epoch, ExecutionId, Incarnation, NodeId, Token


class MovedExecution(NamedTuple):
    """An execution taken from a lost node: its old token, new state and in-doubt count."""

    token: Token
    became: str
    doubts: int
    early_index: int = 0
    """Log index at which it left the unreachable node; 0 if it moved when the node was lost."""


@dataclass(slots=True)
class FailoverReport:
    """The report on one lost or unreachable node incarnation."""

    id: str
    node: NodeId
    incarnation: Incarnation
    reason: str
    evidence: str
    silent_for_ms: int
    index: int
    at_ms: int
    registered_at_ms: int
    epoch: Epoch
    led: bool
    without_leader_ms: int = 0
    moved: int = 0
    doubts: int = 0
    repeated: int = 0
    late_words: int = 0
    executions: dict[ExecutionId, MovedExecution] = field(default_factory=dict)
