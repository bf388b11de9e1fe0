"""Load the state from the rows of a snapshot and rebuild its indexes.

`state_encoder.py` does the reverse.

Invariant: queues and lanes regain their previous order, because it is derived from serial numbers
and tokens and never from the order of rows.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Final

from molecule.cluster.lifecycle import completion_events, deadline_breaches, dedup_window
from molecule.cluster.node_handlers import upgrade_commands
from molecule.cluster.rules import listener_routes
from molecule.cluster.rules.data import item_queues, retention
from molecule.cluster.rules.executions import concurrent_retries
from molecule.cluster.rules.reporting import audit_log
from molecule.cluster.rules.scheduling import (
    connection_gates,
    run_queues,
    shared_attempts,
    trigger_index,
)
from molecule.cluster.rules.write_order import writers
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
from molecule.cluster.state.cluster_state import (
    RULES_VERSION,
    ClusterState,
    Environment,
    Group,
    Locations,
    Node,
    TriggerAssignment,
    Version,
)
from molecule.cluster.state.entry_changes import Row
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records import restore
from molecule.cluster.state.records.connection import Connection, Override
from molecule.cluster.state.records.node_admission import Admission, JoinToken
from molecule.cluster.state.records.retained_documents import DocumentUse, RetainedExecution
from molecule.model.errors import DamagedData
from molecule.model.naming.idempotency_keys import BatchItem
from molecule.model.naming.ids import (
    Digest,
    Epoch,
    ExecutionId,
    GroupId,
    Incarnation,
    NodeId,
    ProcessName,
    Token,
    VersionId,
)
from molecule.model.naming.locations import location_name
from molecule.model.runtime.execution_states import PARKED, ExecutionState
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.wire.v1 import state_pb2

_S: Final = ExecutionState
_UPGRADE_HINT: Final = "install the same version of Molecule as on the other nodes"


def load_state(rows: Iterable[Row], *, index: int) -> ClusterState:
    """Build a state from its rows, in any order; raise `DamagedData` if they are invalid."""
    state = ClusterState(index=index)
    for table, key, value in rows:
        if value is None:
            continue
        reader = READERS.get(table)
        if reader is None:
            raise DamagedData(f"the snapshot contains the unknown table {table!r}: {_UPGRADE_HINT}")
        try:
            reader(state, key, value)
        except Exception as error:  # any decoding error means that the row is corrupt
            raise DamagedData(f"row {key!r} of {table} in the snapshot is damaged") from error
    if state.rules_version > RULES_VERSION:
        raise DamagedData(
            f"the snapshot uses the unsupported rules version {state.rules_version}: "
            f"{_UPGRADE_HINT}"
        )
    _rebuild_indexes(state)
    return state


def _load_header(state: ClusterState, _key: str, value: bytes) -> None:
    row = state_pb2.HeaderRow.FromString(value)
    state.time_ms = state.keyed.now_ms = row.time_ms
    state.rules_version = row.rules_version
    state.epoch = Epoch(row.epoch)
    state.leader = NodeId(row.leader)
    state.bounds = replicated_limits.from_wire(row.bounds)
    state.keyed.keys_max = state.bounds.stored_keys_max
    state.claim_former = NodeId(row.claim_former)
    state.claim_at_ms = row.claim_at_ms
    state.claim_leaderless_ms = row.claim_leaderless_ms
    state.set_forward_ms = row.set_forward_ms
    state.lease_hold_ms = row.lease_hold_ms
    state.former_leases = tuple((lease.hold_ms, lease.until_ms) for lease in row.former_leases)
    state.token_last = Token(row.token_last)
    state.incarnation_last = Incarnation(row.incarnation_last)
    state.serial_last = row.serial_last
    state.letters_purged_index = row.letters_purged_index
    state.credentials_version = row.credentials_version
    state.generation = restore.generation_from_row(row)
    state.backup = restore.backup_from_row(row)
    state.archived = restore.archived_from_row(row)
    state.locations = Locations(row.active_location, row.standby_location, row.switchover_index)
    state.totals.update((counted.name, counted.count) for counted in row.totals)
    state.counts.update((_S(counted.name), counted.count) for counted in row.ended_counts)
    state.horizons.update((RetentionClass(cutoff.name), cutoff.count) for cutoff in row.horizons)


def _load_node(state: ClusterState, key: str, value: bytes) -> None:
    row = state_pb2.NodeRow.FromString(value)
    state.nodes[NodeId(key)] = Node(
        id=NodeId(row.id),
        life=row.life,
        incarnation=Incarnation(row.incarnation),
        labels=row_codec.decode_labels(row.labels),
        zone=row.zone,
        slots=row.slots,
        rpc_address=row.rpc_address,
        http_address=row.http_address,
        software=row.software,
        voter=row.voter,
        registered_at_ms=row.registered_at_ms,
        is_up=row.is_up,
        is_draining=row.is_draining,
        is_unreachable=row.is_unreachable,
        health_cause=row.health_cause,
        health_detail=row.health_detail,
        unreachable_connections={
            each.connection: each.error for each in row.unreachable_connections
        },
        lost_at_ms=row.lost_at_ms,
        lost_reason=row.lost_reason,
        past_lives=tuple(row.past_lives),
        drain_life=row.drain_life,
        drain_at_ms=row.drain_at_ms,
        drain_until_ms=row.drain_until_ms,
        drain_actor=row.drain_actor,
        drain_index=row.drain_index,
        signs=row.signs,
        witness=row.witness,
        location=location_name(row.location),
        standby=row.standby,
        installed=tuple(row.installed),
        duplicate_at_ms=row.duplicate_at_ms,
        duplicate_location=row.duplicate_location,
        is_damaged=row.is_damaged,
    )


def _load_join_token(state: ClusterState, key: str, value: bytes) -> None:
    row = state_pb2.JoinTokenRow.FromString(value)
    state.join_tokens[key] = JoinToken(
        digest=row.digest,
        role=row.role,
        expires_at_ms=row.expires_at_ms,
        actor=row.actor,
        used_by=NodeId(row.used_by),
        request=row.request,
    )


def _load_admission(state: ClusterState, key: str, value: bytes) -> None:
    row = state_pb2.AdmissionRow.FromString(value)
    state.admissions[NodeId(key)] = Admission(
        node=NodeId(row.node),
        role=row.role,
        gone=row.gone,
        at_ms=row.at_ms,
        certificates_from_ms=row.certificates_from_ms,
    )


def _load_version(state: ClusterState, _key: str, value: bytes) -> None:
    row = state_pb2.VersionRow.FromString(value)
    version = Version(
        process=ProcessName(row.process),
        id=VersionId(row.id),
        failover=row.failover,
        keyed=row.keyed,
        concurrency_limit=row.concurrency_limit,
        timeout_ms=row.timeout_ms,
        expires_ms=row.expires_ms,
        dedup_window_ms=row.dedup_window_ms,
        gates=tuple(row_codec.decode_gate(policy) for policy in row.gates),
        crash_budget=row.crash_budget,
        priority=row.priority,
        require=row_codec.decode_labels(row.require),
        prefer=row_codec.decode_labels(row.prefer),
        has_trigger=row.has_trigger,
        on_dead_letter=row.on_dead_letter,
        tracked=row.tracked,
        hold_for_ms=row.hold_for_ms,
        isolation=row.isolation,
        overlap=row.overlap,
        on_park=row.on_park,
        share=row.share,
        zone=row.zone,
        spread=row.spread,
        package=row_codec.decode_summary(row.package),
        put_at_ms=row.put_at_ms,
        actor=row.actor,
        listener=listener_routes.decode(row.listener) if row.HasField("listener") else None,
        durability=row.durability or "durable",
        hearing=completion_events.decode(row.hearing),
        retain_ms=row.retain_ms,
        requires=tuple(row.requires),
        is_pure=row.pure,
        traits=tuple(row.traits),
        number=row.number,
        fast_failover=row.fast_failover,
        deadline=deadline_breaches.decode_deadline(row.deadline),
    )
    state.versions[version.process, version.id] = version
    state.versions_of.setdefault(version.process, {})[version.id] = None


def _load_environment(state: ClusterState, key: str, value: bytes) -> None:
    row = state_pb2.EnvironmentRow.FromString(value)
    state.environments[key] = Environment(
        name=row.name,
        digest=row.digest,
        settings=row_codec.decode_summary(row.settings),
        drivers=row_codec.decode_labels(row.drivers),
        failure_routes=row_codec.decode_labels(row.failure_routes),
        put_at_ms=row.put_at_ms,
        actor=row.actor,
    )


def _load_trigger(state: ClusterState, _key: str, value: bytes) -> None:
    row = state_pb2.TriggerRow.FromString(value)
    state.triggers[row.environment, ProcessName(row.process)] = TriggerAssignment(
        environment=row.environment,
        process=ProcessName(row.process),
        version=VersionId(row.version),
        node=NodeId(row.node),
        incarnation=Incarnation(row.incarnation),
        token=Token(row.token),
        assigned_at_ms=row.assigned_at_ms,
    )


def _load_group(state: ClusterState, key: str, value: bytes) -> None:
    row = state_pb2.GroupRow.FromString(value)
    state.groups[GroupId(key)] = Group(
        id=GroupId(key),
        environment=row.environment,
        process=ProcessName(row.process),
        name=row.name,
        through=row.through,
        closed=row.closed,
        rejected=row.rejected,
        accepted=row.accepted,
        open=row.open,
        completed=row.completed,
        failed=row.failed,
        cancelled=row.cancelled,
        dead_letters=row.dead_letters,
        next_ms=row.next_ms,
    )


def _load_document(state: ClusterState, key: str, value: bytes) -> None:
    row = state_pb2.DocumentUseRow.FromString(value)
    state.documents[Digest(key)] = DocumentUse(row.count, row.size_bytes, row.since_index)


def _load_retained(state: ClusterState, key: str, value: bytes) -> None:
    row = state_pb2.RetainedRow.FromString(value)
    name = RetentionClass(row.retention_class)
    state.retained[name][ExecutionId(key)] = RetainedExecution(
        ExecutionId(key),
        name,
        row.ended_at_ms,
        row.serial,
        tuple(Digest(digest) for digest in row.digests),
        row.environment,
        row.process,
        row.has_letters,
    )


def _load_connection(state: ClusterState, _key: str, value: bytes) -> None:
    row = state_pb2.ConnectionRow.FromString(value)
    connection = Connection(
        environment=row.environment,
        policy=row_codec.decode_gate(row.policy),
        failures=tuple((failure.at_ms, failure.count) for failure in row.failures),
        opened_at_ms=row.opened_at_ms,
        opened_index=row.opened_index,
        open_until_ms=row.open_until_ms,
        trips=row.trips,
        has_logged_in=row.has_logged_in,
        successes=row.successes,
        passes={ExecutionId(pass_row.execution): pass_row.at_ms for pass_row in row.passes},
        next_permit_us=row.next_permit_us,
        waited_ms=row.waited_ms,
        places={place.name: place.until_ms for place in row.places},
        overrides={
            override.lever: Override(
                override.at_ms, override.actor, override.reason, override.index
            )
            for override in row.levers
        },
        written=row_codec.decode_gate(row.written) if row.HasField("written") else None,
    )
    state.connections[connection.key] = connection


def _load_forgotten_keys(state: ClusterState, key: str, value: bytes) -> None:
    environment, _, process = key.partition("/")
    row = state_pb2.KeysForgottenRow.FromString(value)
    name = (environment, ProcessName(process))
    state.keys_forgotten[name] = row.made_ms
    if row.batch_made_ms:
        state.batches_forgotten[name] = BatchItem(row.batch_made_ms, row.batch_position)


READERS: Final[Mapping[str, Callable[[ClusterState, str, bytes], None]]] = {
    "header": _load_header,
    "nodes": _load_node,
    "join_tokens": _load_join_token,
    "admissions": _load_admission,
    "versions": _load_version,
    "environments": _load_environment,
    "deployments": deployment_rows.restore,
    "triggers": _load_trigger,
    "executions": execution_rows.restore,
    "ended": execution_rows.restore_ended,
    "groups": _load_group,
    "documents": _load_document,
    "losses": failover_rows.restore,
    "key_holds": dead_letter_rows.restore_hold,
    "repairs": repair_rows.restore,
    "write_logs": write_log_rows.restore,
    "letters": dead_letter_rows.restore,
    "stragglers": straggler_rows.restore,
    "leftovers": straggler_rows.restore_leftovers,
    "retained": _load_retained,
    "connections": _load_connection,
    "forgotten": _load_forgotten_keys,
    "key_tables": key_table_rows.restore,
    **keyed_rows.READERS,
    "key_removals": key_table_rows.restore_removal,
    "stored_tables": key_table_rows.restore_stored_table,
    "claims": key_table_rows.restore_claim,
    "items": queue_rows.restore,
    "collections": queue_rows.restore_collection,
    "key_sets": key_table_rows.restore_key_set,
    "baselines": baseline_rows.restore,
    "credentials": credential_rows.restore,
    "access": access_rows.restore,
    "audit_chain": audit_log.restore,
    **override_rows.READERS,
    "upgrades": upgrade_commands.restore,
    **alert_rows.READERS,
}


def _rebuild_indexes(state: ClusterState) -> None:
    """Rebuild the indexes from the tables."""
    failover_rows.sort_reports(state)
    dead_letter_rows.rebuild_indexes(state)
    repair_rows.restore_order(state)
    override_rows.rebuild_indexes(state)
    queue_rows.rebuild_indexes(state)
    state.subscribers = completion_events.build_index(state)
    state.trigger_index = trigger_index.build(state)
    state.routes = listener_routes.build_index(state)
    executions = sorted(state.executions.values(), key=lambda candidate: candidate.accepted_serial)
    # Rows are unordered, but search pagination relies on the table being in acceptance order.
    state.executions = {execution.id: execution for execution in executions}
    for execution in executions:
        _share_strings(state, execution)
        state.keys[execution.idempotency_key] = execution.id
        state.counts[execution.state] += 1
        run_queues.count_open(state, execution, 1)
        concurrent_retries.add(state, execution)
        writers.count_label(state, execution, 1)
        item_queues.count_key(
            state, execution.environment, execution.item_key, execution.process, 1
        )
        if execution.deadline_at_ms and execution.state not in PARKED:
            state.deadlines.add(execution.deadline_at_ms, execution.id)
        never_began = execution.state is _S.PENDING and not execution.started_at_ms
        if execution.expires_at_ms and never_began:
            state.expiries.add(execution.expires_at_ms, execution.id)
        if execution.state is _S.WAITING and execution.wait_until_ms:
            state.waits_of(execution.reason).add(execution.wait_until_ms, execution.id)
        if execution.state is _S.WAITING and execution.progress is not None:
            connection_gates.enqueue(state, execution, execution.progress.gate)
        if execution.progress is not None and execution.progress.held_for:
            state.holds.add(execution.progress.held_until_ms, execution.id)
        if execution.state in PARKED:
            state.parked[execution.id] = None
    keyed = [
        execution for execution in executions if run_queues.is_queued_for_key(state, execution)
    ]
    # The sort is stable, so acceptance order breaks ties between equal queue positions.
    for execution in sorted(keyed, key=lambda execution: execution.key_serial):
        run_queues.join_key(state, execution)
    ready = [execution for execution in executions if execution.ready_serial]
    for execution in sorted(ready, key=lambda execution: execution.ready_serial):
        run_queues.put_in_lane(state, execution)
    assigned = [execution for execution in executions if execution.state is _S.ASSIGNED]
    for execution in sorted(assigned, key=lambda execution: execution.token):
        if execution.carrier:
            shared_attempts.add(state, execution)
        else:
            state.nodes[execution.node].held[execution.id] = None
            run_queues.charge_share(state, execution)
    for ended in sorted(state.ended.values(), key=lambda ended: ended.serial):
        state.keys[ended.idempotency_key] = ended.id
        if ended.is_erased:
            state.keys.erased[ended.idempotency_key] = None
        del state.ended[ended.id]
        dedup_window.put(state, ended)
    straggler_rows.rebuild_indexes(state)
    for table in state.retained.values():
        for record in sorted(table.values(), key=lambda record: record.serial):
            table.move_to_end(record.id)
    retention.rebuild_index(state)


def _share_strings(state: ClusterState, execution: Execution) -> None:
    """Make the execution share its process, version and environment strings, to save memory."""
    version = run_queues.version_of(state, execution)
    execution.process = version.process
    execution.version = version.id
    execution.environment = state.environments[execution.environment].name
