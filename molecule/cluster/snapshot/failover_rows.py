"""Encode and decode the snapshot rows of failover reports, preserving their order."""

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.failover_report import FailoverReport, MovedExecution
from molecule.model.naming.ids import Epoch, ExecutionId, Incarnation, NodeId, Token
from molecule.wire.v1 import state_pb2


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode a failover report; return None if it has been dropped."""
    report = state.losses.get(key)
    if report is None:
        return None
    row = state_pb2.LossRow(
        id=report.id,
        node=report.node,
        incarnation=report.incarnation,
        reason=report.reason,
        evidence=report.evidence,
        silent_for_ms=report.silent_for_ms,
        index=report.index,
        at_ms=report.at_ms,
        registered_at_ms=report.registered_at_ms,
        epoch=report.epoch,
        led=report.led,
        without_leader_ms=report.without_leader_ms,
        moved=report.moved,
        doubts=report.doubts,
        repeated=report.repeated,
        late_words=report.late_words,
        executions=[
            state_pb2.LossRow.Moved(
                execution=name,
                token=moved.token,
                became=moved.became,
                doubts=moved.doubts,
                index=moved.early_index,
            )
            for name, moved in report.executions.items()
        ],
    )
    return row.SerializeToString(deterministic=True)


def restore(state: ClusterState, key: str, value: bytes) -> None:
    """Load a failover report from its row."""
    row = state_pb2.LossRow.FromString(value)
    state.losses[key] = FailoverReport(
        id=row.id,
        node=NodeId(row.node),
        incarnation=Incarnation(row.incarnation),
        reason=row.reason,
        evidence=row.evidence,
        silent_for_ms=row.silent_for_ms,
        index=row.index,
        at_ms=row.at_ms,
        registered_at_ms=row.registered_at_ms,
        epoch=Epoch(row.epoch),
        led=row.led,
        without_leader_ms=row.without_leader_ms,
        moved=row.moved,
        doubts=row.doubts,
        repeated=row.repeated,
        late_words=row.late_words,
        executions={
            ExecutionId(moved.execution): MovedExecution(
                Token(moved.token), moved.became, moved.doubts, moved.index
            )
            for moved in row.executions
        },
    )


def sort_reports(state: ClusterState) -> None:
    """Sort the reports oldest first, regardless of the order of the rows."""
    ordered = sorted(state.losses.values(), key=lambda report: (report.index, report.incarnation))
    state.losses = {report.id: report for report in ordered}
