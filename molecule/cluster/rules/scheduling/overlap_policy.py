"""Apply a process's `overlap` policy and priority to a new submission.

`transitions.py` ends replaced executions, and `run_queues.py` manages the queues of concurrency
keys.

Invariant: decisions use only committed state, so every replica and entry point reaches the same
result.
"""

from typing import Final

from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.rules.scheduling.run_queues import WHOLE_PROCESS
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.cluster.state.command_outcome import Rejected
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.concurrency_key import KeyName
from molecule.model.runtime.execution_states import ACTIVE, PARKED, ExecutionState
from molecule.model.runtime.versions import version_traits
from molecule.model.sync.commands import SURVEY_KEY
from molecule.wire.v1 import commands_pb2 as wire

OVERLAPS: Final = ("allow", "queue", "skip", "replace")
ON_PARK: Final = ("block", "pass")
PRIORITY_MAX: Final = 9


def effective_key(state: ClusterState, version: Version, command: wire.SubmitExecution) -> str:
    """Return the submission's concurrency key: its own, or the key of the whole process."""
    if run_queues.has_turn_trait(state, version, version_traits.TAKES_TURNS):
        is_sync = version_traits.SYNCS + command.begins_at in version.traits
        return SURVEY_KEY if is_sync and command.concurrency_key == SURVEY_KEY else WHOLE_PROCESS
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
        return _check_waiting_run(state, version, command) if command.trigger_token else None
    before = _predecessors(state, version, command)
    if len(before) < run_queues.key_limit(state, version):
        return None
    return Rejected("overlap", {"execution": before[0].id, "state": before[0].state.value})


def check_next(
    state: ClusterState, version: Version, command: wire.SubmitExecution
) -> Rejected | None:
    """Reject a repair if a run that its plan has not seen may send the same rows before it."""
    before = _predecessors(state, version, command) if command.repair.runs_next else ()
    is_overtaken = any(
        one.origin != command.origin and run_queues.key_of(one) not in state.key_holds
        for one in before
    )
    return Rejected("repair_outdated") if is_overtaken else None


def _check_waiting_run(
    state: ClusterState, version: Version, command: wire.SubmitExecution
) -> Rejected | None:
    """Skip a scheduled time if the run of an earlier one has yet to read the same source."""
    if not run_queues.has_turn_trait(state, version, version_traits.MERGES_WAITING_RUNS):
        return None
    before = _predecessors(state, version, command)
    for one in before:
        if one.group == command.group and one.version == version.id and not one.attempts:
            # The schedule reports a blocked time as missed, which raises an alert.
            reason = "turn_blocked" if _needs_person(before[0]) else "overlap"
            return Rejected(reason, {"execution": before[0].id, "state": before[0].state.value})
    return None


def _needs_person(execution: Execution) -> bool:
    is_waiting = execution.state is ExecutionState.WAITING
    return execution.state in PARKED or (is_waiting and execution.reason in ("approval", "signal"))


def executions_to_replace(
    state: ClusterState, version: Version, command: wire.SubmitExecution
) -> list[Execution]:
    """Return the executions that `overlap: replace` cancels for this submission, oldest first.

    Parked executions wait for an operator's decision and are never replaced.
    """
    if version.overlap != "replace":
        return []
    before = _predecessors(state, version, command)
    too_many = len(before) - run_queues.key_limit(state, version) + 1
    return [execution for execution in before if execution.state in ACTIVE][: max(too_many, 0)]


def _predecessors(
    state: ClusterState, version: Version, command: wire.SubmitExecution
) -> list[Execution]:
    key = effective_key(state, version, command)
    if not key:
        return []
    queue = state.key_queues.get(KeyName(command.environment, version.process, key))
    return [state.executions[execution_id] for execution_id in queue or ()]
