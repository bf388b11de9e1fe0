"""Encode every table of the state as snapshot rows of (table, key, bytes).

The storage layer writes the rows unchanged, and `state_decoder.py` loads them.

Invariant: equal states give equal rows.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from molecule.cluster.lifecycle import completion_events, deadline_breaches
from molecule.cluster.node_handlers import upgrade_commands
from molecule.cluster.rules import listener_routes
from molecule.cluster.rules.data import retention
from molecule.cluster.rules.reporting import audit_log
from molecule.cluster.snapshot import (
    access_rows,
    alert_rows,
    baseline_rows,
    credential_rows,
    dead_letter_rows,
    deployment_rows,
    execution_rows,
    failover_rows,
    key_table_rows,
    keyed_rows,
    override_rows,
    queue_rows,
    repair_rows,
    straggler_rows,
    write_log_rows,
)
from molecule.cluster.state import replicated_limits, row_codec
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Row
from molecule.cluster.state.records import restore
from molecule.model.naming.ids import Digest, ExecutionId, GroupId, NodeId, ProcessName, VersionId
from molecule.model.naming.locations import stored_location
from molecule.model.runtime.execution_states import TERMINAL
from molecule.wire.v1 import state_pb2

_ENDED_STATES: Final = sorted(TERMINAL)


def encode(state: ClusterState, table: str, key: str) -> bytes | None:
    """Encode the current value of one row; return None if it has been deleted."""
    return _ENCODERS[table](state, key)


def all_rows(state: ClusterState) -> Iterator[Row]:
    """Yield all rows of the state."""
    yield "header", "", _encode_header(state)
    for table, keys in (
        ("nodes", list(state.nodes)),
        ("join_tokens", list(state.join_tokens)),
        ("admissions", list(state.admissions)),
        ("versions", ["/".join(name) for name in state.versions]),
        ("environments", list(state.environments)),
        ("deployments", ["/".join(name) for name in state.deployments]),
        ("triggers", ["/".join(name) for name in state.triggers]),
        ("executions", list(state.executions)),
        ("ended", list(state.ended)),
        ("groups", list(state.groups)),
        ("documents", list(state.documents)),
        ("losses", list(state.losses)),
        ("key_holds", [row_codec.join_row_key(key) for key in state.key_holds]),
        ("stragglers", list(state.stragglers)),
        ("leftovers", list(state.leftovers)),
        ("retained", [id_ for retained in state.retained.values() for id_ in retained]),
        ("connections", ["/".join(name) for name in state.connections]),
        ("forgotten", ["/".join(name) for name in state.keys_forgotten]),
        ("key_tables", key_table_rows.keys(state)),
        ("key_removals", key_table_rows.removal_keys(state)),
        ("stored_tables", key_table_rows.stored_table_keys(state)),
        ("claims", list(state.claims)),
        ("key_sets", key_table_rows.key_set_keys(state)),
        ("items", queue_rows.keys(state)),
        ("baselines", [row_codec.join_row_key(name) for name in state.baselines]),
        ("collections", [row_codec.join_row_key(name) for name in state.collections]),
        ("letters", list(state.letters)),
        ("repairs", list(state.repairs)),
        ("write_logs", ["/".join(name) for name in state.write_logs]),
        ("credentials", [row_codec.join_row_key(name) for name in state.credentials]),
        ("access", access_rows.keys(state)),
        ("audit_chain", [""] if state.audit.last else []),
        ("upgrades", [str(rules) for rules in state.upgrades]),
        ("alerts", list(state.alerts.fired)),
        ("silences", list(state.alerts.silences)),
    ):
        for key in keys:
            yield table, key, _ENCODERS[table](state, key)
    yield from keyed_rows.all_rows(state)
    for table, key in override_rows.keys(state):
        yield table, key, _ENCODERS[table](state, key)


def _encode_header(state: ClusterState, _key: str = "") -> bytes:
    return state_pb2.HeaderRow(
        time_ms=state.time_ms,
        rules_version=state.rules_version,
        epoch=state.epoch,
        leader=state.leader,
        bounds=replicated_limits.to_row(state.bounds),
        claim_former=state.claim_former,
        claim_at_ms=state.claim_at_ms,
        claim_leaderless_ms=state.claim_leaderless_ms,
        set_forward_ms=state.set_forward_ms,
        lease_hold_ms=state.lease_hold_ms,
        token_last=state.token_last,
        incarnation_last=state.incarnation_last,
        serial_last=state.serial_last,
        letters_purged_index=state.letters_purged_index,
        generation=restore.generation_row(state.generation),
        backup=restore.backup_row(state.backup),
        archived=restore.archived_row(state.archived),
        active_location=state.locations.active,
        standby_location=state.locations.standby,
        switchover_index=state.locations.switchover_index,
        credentials_version=state.credentials_version,
        totals=[
            state_pb2.Counted(name=name, count=count)
            for name, count in sorted(state.totals.items())
        ],
        former_leases=[
            state_pb2.FormerLeaseRow(hold_ms=hold_ms, until_ms=until_ms)
            for hold_ms, until_ms in state.former_leases
        ],
        ended_counts=[
            state_pb2.Counted(name=name, count=state.counts[name]) for name in _ENDED_STATES
        ],
        horizons=[
            state_pb2.Counted(name=name, count=state.horizons[name])
            for name in sorted(state.horizons)
        ],
    ).SerializeToString(deterministic=True)


def _encode_node(state: ClusterState, key: str) -> bytes | None:
    node = state.nodes.get(NodeId(key))
    if node is None:
        return None
    return state_pb2.NodeRow(
        id=node.id,
        life=node.life,
        incarnation=node.incarnation,
        labels=row_codec.encode_labels(node.labels),
        zone=node.zone,
        slots=node.slots,
        rpc_address=node.rpc_address,
        http_address=node.http_address,
        software=node.software,
        voter=node.voter,
        registered_at_ms=node.registered_at_ms,
        is_up=node.is_up,
        is_draining=node.is_draining,
        is_unreachable=node.is_unreachable,
        health_cause=node.health_cause,
        health_detail=node.health_detail,
        unreachable_connections=[
            state_pb2.UnreachableConnectionRow(connection=connection, error=error)
            for connection, error in sorted(node.unreachable_connections.items())
        ],
        lost_at_ms=node.lost_at_ms,
        lost_reason=node.lost_reason,
        past_lives=node.past_lives,
        drain_life=node.drain_life,
        drain_at_ms=node.drain_at_ms,
        drain_until_ms=node.drain_until_ms,
        drain_actor=node.drain_actor,
        drain_index=node.drain_index,
        signs=node.signs,
        witness=node.witness,
        location=stored_location(node.location),
        standby=node.standby,
        installed=node.installed,
        duplicate_at_ms=node.duplicate_at_ms,
        duplicate_location=node.duplicate_location,
        is_damaged=node.is_damaged,
    ).SerializeToString(deterministic=True)


def _encode_join_token(state: ClusterState, key: str) -> bytes | None:
    token = state.join_tokens.get(key)
    if token is None:
        return None
    return state_pb2.JoinTokenRow(
        digest=token.digest,
        role=token.role,
        expires_at_ms=token.expires_at_ms,
        used_by=token.used_by,
        request=token.request,
        actor=token.actor,
    ).SerializeToString(deterministic=True)


def _encode_admission(state: ClusterState, key: str) -> bytes | None:
    admission = state.admissions.get(NodeId(key))
    if admission is None:
        return None
    return state_pb2.AdmissionRow(
        node=admission.node,
        role=admission.role,
        gone=admission.gone,
        at_ms=admission.at_ms,
        certificates_from_ms=admission.certificates_from_ms,
    ).SerializeToString(deterministic=True)


def _encode_version(state: ClusterState, key: str) -> bytes | None:
    process, _, version_id = key.partition("/")
    version = state.versions.get((ProcessName(process), VersionId(version_id)))
    if version is None:
        return None
    return state_pb2.VersionRow(
        process=version.process,
        id=version.id,
        failover=version.failover,
        keyed=version.keyed,
        concurrency_limit=version.concurrency_limit,
        timeout_ms=version.timeout_ms,
        expires_ms=version.expires_ms,
        dedup_window_ms=version.dedup_window_ms,
        gates=[row_codec.encode_gate(policy) for policy in version.gates],
        crash_budget=version.crash_budget,
        priority=version.priority,
        require=row_codec.encode_labels(version.require),
        prefer=row_codec.encode_labels(version.prefer),
        has_trigger=version.has_trigger,
        on_dead_letter=version.on_dead_letter,
        tracked=version.tracked,
        hold_for_ms=version.hold_for_ms,
        isolation=version.isolation,
        overlap=version.overlap,
        on_park=version.on_park,
        share=version.share,
        zone=version.zone,
        spread=version.spread,
        package=row_codec.encode_summary(version.package),
        put_at_ms=version.put_at_ms,
        actor=version.actor,
        listener=listener_routes.encode(version.listener),
        durability=version.durability,
        hearing=completion_events.encode(version.hearing),
        retain_ms=version.retain_ms,
        requires=version.requires,
        pure=version.is_pure,
        traits=version.traits,
        number=version.number,
        fast_failover=version.fast_failover,
        deadline=deadline_breaches.encode_deadline(version.deadline),
    ).SerializeToString(deterministic=True)


def _encode_environment(state: ClusterState, key: str) -> bytes | None:
    environment = state.environments.get(key)
    if environment is None:
        return None
    return state_pb2.EnvironmentRow(
        name=environment.name,
        digest=environment.digest,
        settings=row_codec.encode_summary(environment.settings),
        put_at_ms=environment.put_at_ms,
        actor=environment.actor,
        drivers=row_codec.encode_labels(environment.drivers),
        failure_routes=row_codec.encode_labels(environment.failure_routes),
    ).SerializeToString(deterministic=True)


def _encode_trigger(state: ClusterState, key: str) -> bytes | None:
    environment, _, process = key.partition("/")
    trigger = state.triggers.get((environment, ProcessName(process)))
    if trigger is None:
        return None
    return state_pb2.TriggerRow(
        environment=trigger.environment,
        process=trigger.process,
        version=trigger.version,
        node=trigger.node,
        incarnation=trigger.incarnation,
        token=trigger.token,
        assigned_at_ms=trigger.assigned_at_ms,
    ).SerializeToString(deterministic=True)


def _encode_group(state: ClusterState, key: str) -> bytes | None:
    group = state.groups.get(GroupId(key))
    if group is None:
        return None
    return state_pb2.GroupRow(
        id=group.id,
        environment=group.environment,
        process=group.process,
        name=group.name,
        through=group.through,
        closed=group.closed,
        rejected=group.rejected,
        accepted=group.accepted,
        open=group.open,
        completed=group.completed,
        failed=group.failed,
        cancelled=group.cancelled,
        dead_letters=group.dead_letters,
        next_ms=group.next_ms,
    ).SerializeToString(deterministic=True)


def _encode_document(state: ClusterState, key: str) -> bytes | None:
    use = state.documents.get(Digest(key))
    if use is None:
        return None
    row = state_pb2.DocumentUseRow(
        count=use.count, size_bytes=use.size_bytes, since_index=use.since_index
    )
    return row.SerializeToString(deterministic=True)


def _encode_retained(state: ClusterState, key: str) -> bytes | None:
    record = retention.find(state, ExecutionId(key))
    if record is None:
        return None
    return state_pb2.RetainedRow(
        id=record.id,
        retention_class=record.retention_class,
        ended_at_ms=record.ended_at_ms,
        serial=record.serial,
        digests=record.digests,
        environment=record.environment,
        process=record.process,
        has_letters=record.has_letters,
    ).SerializeToString(deterministic=True)


def _encode_connection(state: ClusterState, key: str) -> bytes | None:
    environment, _, name = key.partition("/")
    connection = state.connections.get((environment, name))
    if connection is None:
        return None
    return state_pb2.ConnectionRow(
        environment=environment,
        policy=row_codec.encode_gate(connection.policy),
        failures=[
            state_pb2.FailuresRow(at_ms=at_ms, count=count) for at_ms, count in connection.failures
        ],
        opened_at_ms=connection.opened_at_ms,
        opened_index=connection.opened_index,
        open_until_ms=connection.open_until_ms,
        trips=connection.trips,
        successes=connection.successes,
        passes=[
            state_pb2.PassRow(execution=execution, at_ms=at_ms)
            for execution, at_ms in connection.passes.items()
        ],
        next_permit_us=connection.next_permit_us,
        waited_ms=connection.waited_ms,
        has_logged_in=connection.has_logged_in,
        places=[
            state_pb2.PlaceRow(name=name, until_ms=until_ms)
            for name, until_ms in connection.places.items()
        ],
        levers=[
            state_pb2.LeverRow(
                lever=name,
                at_ms=override.at_ms,
                actor=override.actor,
                reason=override.reason,
                index=override.index,
            )
            for name, override in connection.overrides.items()
        ],
        written=row_codec.encode_gate(connection.written) if connection.written else None,
    ).SerializeToString(deterministic=True)


def _encode_forgotten_keys(state: ClusterState, key: str) -> bytes | None:
    environment, _, process = key.partition("/")
    name = (environment, ProcessName(process))
    if name not in state.keys_forgotten:
        return None
    batch_made_ms, batch_position = state.batches_forgotten.get(name, (0, 0))
    return state_pb2.KeysForgottenRow(
        made_ms=state.keys_forgotten[name],
        batch_made_ms=batch_made_ms,
        batch_position=batch_position,
    ).SerializeToString(deterministic=True)


_ENCODERS: Final[Mapping[str, Callable[[ClusterState, str], bytes | None]]] = {
    "header": _encode_header,
    "nodes": _encode_node,
    "join_tokens": _encode_join_token,
    "admissions": _encode_admission,
    "versions": _encode_version,
    "environments": _encode_environment,
    "deployments": deployment_rows.encode,
    "triggers": _encode_trigger,
    "executions": execution_rows.encode,
    "ended": execution_rows.encode_ended,
    "groups": _encode_group,
    "documents": _encode_document,
    "losses": failover_rows.encode,
    "key_holds": dead_letter_rows.encode_hold,
    "letters": dead_letter_rows.encode,
    "stragglers": straggler_rows.encode,
    "leftovers": straggler_rows.encode_leftovers,
    "retained": _encode_retained,
    "connections": _encode_connection,
    "forgotten": _encode_forgotten_keys,
    "key_tables": key_table_rows.encode,
    **keyed_rows.ENCODERS,
    "key_removals": key_table_rows.encode_removal,
    "stored_tables": key_table_rows.encode_stored_table,
    "claims": key_table_rows.encode_claim,
    "repairs": repair_rows.encode,
    "write_logs": write_log_rows.encode,
    "items": queue_rows.encode,
    "collections": queue_rows.encode_collection,
    "key_sets": key_table_rows.encode_key_set,
    "baselines": baseline_rows.encode,
    "credentials": credential_rows.encode,
    "access": access_rows.encode,
    "audit_chain": audit_log.encode,
    **override_rows.ENCODERS,
    "upgrades": upgrade_commands.encode,
    **alert_rows.ENCODERS,
}
