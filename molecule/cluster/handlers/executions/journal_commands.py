"""Handle the command that extends a record journal outside a checkpoint."""

from molecule.cluster.rules.executions import fencing, record_journals
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.cluster.state.entry_changes import Changes
from molecule.model.naming.ids import ExecutionId
from molecule.wire.v1 import commands_pb2 as wire


def stage(state: ClusterState, command: wire.StageJournal, changes: Changes) -> Outcome:
    """Store parts ahead of their checkpoint. Repeating the command writes the same rows."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_checkpoint(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="journal"
        )
    if 0 < command.sequence <= execution.sequence:
        return Applied(0, {"repeated": True})
    record_journals.store(
        state, execution, command.parts, changes, sequence=command.sequence, is_staged=True
    )
    return Applied()
