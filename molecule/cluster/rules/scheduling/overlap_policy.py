"""Apply a process's `overlap` policy and priority to a new submission.

`transitions.py` ends replaced executions, and `run_queues.py` manages the queues of concurrency
keys.

Invariant: decisions use only committed state, so every replica and entry point reaches the same
result.
"""

from typing import Final

from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.cluster.state.command_outcome import Rejected
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.concurrency_key import KeyName
from molecule.model.runtime.execution_states import ACTIVE
from molecule.wire.v1 import commands_pb2 as wire

OVERLAPS: Final = ("allow", "queue", "skip", "replace")
ON_PARK: Final = ("block", "pass")
PRIORITY_MAX: Final = 9

WHOLE_PROCESS: Final = "*"
"""The shared concurrency key of a process whose `overlap` policy needs one but that defines
none.
"""


def effective_key(version: Version, command: wire.SubmitExecution) -> str:
    """Return the submission's concurrency key: its own, or the key of the whole process."""
    if version.keyed or command.concurrency_key or version.overlap == "allow":
        return command.concurrency_key
    return WHOLE_PROCESS


def priority_of(version: Version, command: wire.SubmitExecution) -> int:
    """Return the submission's priority, or else its process's, clamped to between 0 and 9."""
    return min(max(command.priority or version.priority, 0), PRIORITY_MAX)


def check_skip(
    state: ClusterState, version: Version, command: wire.SubmitExecution
) -> Rejected | None:
    """Return a rejection if `overlap: skip` applies because an earlier execution is unfinished."""
    if version.overlap != "skip":
        return None
    before = _predecessors(state, version, command)
    if len(before) < run_queues.key_limit(version):
        return None
    return Rejected("overlap", {"execution": before[0].id, "state": before[0].state.value})


def executions_to_replace(
    state: ClusterState, version: Version, command: wire.SubmitExecution
) -> list[Execution]:
    """Return the executions that `overlap: replace` cancels for this submission, oldest first.

    Parked executions wait for an operator's decision and are never replaced.
    """
    if version.overlap != "replace":
        return []
    before = _predecessors(state, version, command)
    too_many = len(before) - run_queues.key_limit(version) + 1
    return [execution for execution in before if execution.state in ACTIVE][: max(too_many, 0)]


def _predecessors(
    state: ClusterState, version: Version, command: wire.SubmitExecution
) -> list[Execution]:
    key = effective_key(version, command)
    if not key:
        return []
    queue = state.key_queues.get(KeyName(command.environment, version.process, key))
    return [state.executions[execution_id] for execution_id in queue or ()]
