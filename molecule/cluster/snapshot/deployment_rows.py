"""Encode and decode the snapshot rows of deployments."""

from dataclasses import asdict

from molecule.cluster.lifecycle import deadline_breaches
from molecule.cluster.snapshot import override_rows
from molecule.cluster.state.cluster_state import ClusterState, Deployment, FormerVersion, Pause
from molecule.cluster.state.records import restore as restore_records
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.wire.v1 import state_pb2


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode a deployment; return None if it does not exist."""
    environment, _, process = key.partition("/")
    deployment = state.deployments.get((environment, ProcessName(process)))
    if deployment is None:
        return None
    return state_pb2.DeploymentRow(
        environment=deployment.environment,
        process=deployment.process,
        version=deployment.version,
        trigger_on=deployment.trigger_on,
        activated_at_ms=deployment.activated_at_ms,
        trigger_since_ms=deployment.trigger_since_ms,
        actor=deployment.actor,
        pause=_encode_pause(deployment.pause),
        replaced=deployment.replaced,
        former=[state_pb2.FormerVersionRow(**asdict(entry)) for entry in deployment.former],
        purged_before_ms=deployment.purged_before_ms,
        due_ms=deployment.due_ms,
        interval_since_ms=deployment.interval_since_ms,
        breaches=[state_pb2.BreachesRow(**entry._asdict()) for entry in deployment.breaches],
        held=restore_records.hold_row(deployment.held),
        repeats=deployment.repeats,
        deleted_at_ms=deployment.deleted_at_ms,
        verify_period=restore_records.verify_period_row(deployment.verify_period),
        keys_lost_at_ms=deployment.keys_lost_at_ms,
        first_run_until_ms=deployment.first_run_until_ms,
        versions_lost_at_ms=deployment.versions_lost_at_ms,
    ).SerializeToString(deterministic=True)


def _encode_pause(pause: Pause | None) -> state_pb2.PauseRow | None:
    if pause is None:
        return None
    return state_pb2.PauseRow(
        at_ms=pause.at_ms,
        actor=pause.actor,
        reason=pause.reason,
        index=pause.index,
        mode=pause.mode,
    )


def restore(state: ClusterState, _key: str, value: bytes) -> None:
    """Load a deployment from its row."""
    row = state_pb2.DeploymentRow.FromString(value)
    state.deployments[row.environment, ProcessName(row.process)] = Deployment(
        environment=row.environment,
        process=ProcessName(row.process),
        version=VersionId(row.version),
        trigger_on=row.trigger_on,
        activated_at_ms=row.activated_at_ms,
        trigger_since_ms=row.trigger_since_ms,
        actor=row.actor,
        pause=override_rows.decode_pause(row),
        replaced=row.replaced,
        former=tuple(
            FormerVersion(VersionId(entry.version), entry.activated_at_ms, entry.actor)
            for entry in row.former
        ),
        purged_before_ms=row.purged_before_ms,
        due_ms=row.due_ms,
        interval_since_ms=row.interval_since_ms,
        breaches=deadline_breaches.decode_breaches(row),
        held=restore_records.hold_from_row(row),
        repeats=row.repeats,
        deleted_at_ms=row.deleted_at_ms,
        verify_period=restore_records.verify_period_from_row(row),
        keys_lost_at_ms=row.keys_lost_at_ms,
        first_run_until_ms=row.first_run_until_ms,
        versions_lost_at_ms=row.versions_lost_at_ms,
    )
