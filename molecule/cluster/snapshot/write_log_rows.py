"""Encode and decode the snapshot rows of write logs."""

from molecule.cluster.state.cluster_state import ClusterState, DeploymentName
from molecule.cluster.state.records.write_log import WriteLog, Writer
from molecule.model.naming.ids import ExecutionId, ProcessName
from molecule.wire.v1.write_log_pb2 import WriteLogRow


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode a process's log; return None if the state has none."""
    if (log := state.write_logs.get(_name(key))) is None:
        return None
    row = WriteLogRow(
        first_page=log.first_page,
        last_page=log.last_page,
        size_bytes=log.size_bytes,
        newest_ms=log.newest[0],
        newest_serial=log.newest[1],
        open_failures=log.open_failures,
        failed_at_ms=log.failed_at_ms,
        unlisted_ms=log.unlisted[0],
        unlisted_serial=log.unlisted[1],
        interrupted=log.interrupted,
    )
    for name, writer in sorted(log.writers.items()):
        row.writers.add(
            execution=name,
            is_exclusive=writer.is_exclusive,
            checkpoint_ms=writer.checkpoint[0],
            checkpoint_serial=writer.checkpoint[1],
            last_claim=writer.last_claim,
            claims=writer.claims.values(),
        )
    return row.SerializeToString(deterministic=True)


def restore(state: ClusterState, key: str, value: bytes) -> None:
    """Load a process's log from its row."""
    row = WriteLogRow.FromString(value)
    log = state.write_logs[_name(key)] = WriteLog(
        row.first_page,
        row.last_page,
        row.size_bytes,
        (row.newest_ms, row.newest_serial),
        row.open_failures,
        row.failed_at_ms,
        unlisted=(row.unlisted_ms, row.unlisted_serial),
        interrupted=list(row.interrupted),
    )
    for one in row.writers:
        claims = {claim.number: claim for claim in one.claims}
        checkpoint = (one.checkpoint_ms, one.checkpoint_serial)
        writer = Writer(one.is_exclusive, checkpoint, one.last_claim, claims)
        log.add_writer(ExecutionId(one.execution), writer)


def _name(key: str) -> DeploymentName:
    environment, _, process = key.rpartition("/")
    return environment, ProcessName(process)
