"""Check the invariants of the state by slow recounting, for tests, simulation and monitoring.

No decision depends on these checks.

Invariant: each index and counter matches the tables.
"""

from collections import Counter
from collections.abc import Iterator

from molecule.cluster.invariants import override_checks, queue_checks
from molecule.cluster.lifecycle import transitions
from molecule.cluster.rules import listener_routes, replay_table
from molecule.cluster.rules.executions import dead_letter_resolution, fencing
from molecule.cluster.rules.reporting import failover_tracking
from molecule.cluster.rules.scheduling import quotas, run_queues, trigger_index
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.quota import Usage
from molecule.cluster.state.records.write_log import WriteLog
from molecule.cluster.views import core_views
from molecule.model.naming import part_ids
from molecule.model.naming.ids import Digest
from molecule.model.runtime.execution_states import PARKED, TERMINAL, ExecutionState

_S = ExecutionState


def violations(state: ClusterState) -> list[str]:
    """Return a description of every violated invariant; empty for a consistent state."""
    return [
        *_check_conservation(state),
        *_check_owners(state),
        *_check_shared_attempts(state),
        *_check_lanes(state),
        *_check_concurrency_keys(state),
        *_check_stragglers(state),
        *_check_waits(state),
        *_check_gates(state),
        *_check_dedup(state),
        *_check_groups(state),
        *_check_documents(state),
        *_check_retention(state),
        *_check_dead_letters(state),
        *_check_failover_reports(state),
        *_check_members(state),
        *_check_tables(state),
        *_check_claims(state),
        *_check_write_claims(state),
        *_check_children(state),
        *_check_credentials(state),
        *queue_checks.violations(state),
        *override_checks.violations(state),
    ]


def _check_conservation(state: ClusterState) -> Iterator[str]:
    """Check that accepted = completed + failed + cancelled + active + parked."""
    count = core_views.conservation(state)
    others = sum(number for name, number in count.items() if name != "accepted")
    if count["accepted"] != others:
        yield f"conservation check failed, execution counts do not add up: {count}"
    recount = Counter(execution.state for execution in state.executions.values())
    for name in ExecutionState:
        if name in TERMINAL:
            if recount[name]:
                yield f"{recount[name]} terminal executions among the live ones"
        elif recount[name] != state.counts[name]:
            yield f"{name}: counted {state.counts[name]}, recounted {recount[name]}"


def _check_owners(state: ClusterState) -> Iterator[str]:
    """Check that each assignment has a unique fencing token and one live incarnation as owner."""
    tokens: set[int] = set()
    for execution in state.executions.values():
        if execution.state is not _S.ASSIGNED or execution.carrier:
            continue
        if execution.token in tokens or not 0 < execution.token <= state.token_last:
            yield (
                f"fencing token {execution.token} of {execution.id} is duplicated or out of range"
            )
        tokens.add(execution.token)
        node = state.nodes.get(execution.node)
        if node is None or not node.is_up or node.incarnation != execution.incarnation:
            yield (
                f"{execution.id} is assigned to {execution.node}, which is down, restarted or "
                "unknown"
            )
        elif execution.id not in node.held:
            yield f"{execution.id} is missing from the assignments of {node.id}"
    for node in state.nodes.values():
        if len(node.held) > node.slots:
            yield f"{node.id} has {len(node.held)} assignments but only {node.slots} slots"
        for execution_id in node.held:
            if state.executions[execution_id].node != node.id:
                yield f"{node.id} lists {execution_id}, which is assigned to another node"
        if list(node.held) != sorted(node.held, key=lambda id_: state.executions[id_].token):
            yield f"the assignments of {node.id} are out of order"
    for trigger in state.triggers.values():
        node = state.nodes.get(trigger.node)
        if node is None or not node.is_up or node.incarnation != trigger.incarnation:
            yield (
                f"the trigger of {trigger.process} is assigned to {trigger.node}, which is "
                "down, restarted or unknown"
            )
    held: Counter[tuple[str, str]] = Counter(
        (execution.environment, execution.process)
        for execution in state.executions.values()
        if execution.state is _S.ASSIGNED and not execution.carrier
    )
    live = Counter((item.environment, item.process) for item in state.executions.values())
    for name, share in state.shares.items():
        if share.open != live[name]:
            yield f"open executions of {name}: counted {share.open}, recounted {live[name]}"
        if share.held != held[name]:
            yield f"slots used by {name}: counted {share.held}, recounted {held[name]}"
    yield from _check_usage(state)


def _check_shared_attempts(state: ClusterState) -> Iterator[str]:
    """Check that each request with a carrier is indexed, and has that carrier's assignment."""
    requests = [one for one in state.executions.values() if one.carrier]
    indexed = [(name, id_) for name, ids in state.shared_attempts.items() for id_ in ids]
    if sorted(indexed) != sorted((one.carrier, one.id) for one in requests):
        yield "shared attempts and their index differ"
    for one in requests:
        carrier = state.executions.get(one.carrier)
        if carrier is None or not all(fencing.is_current(x, one.token) for x in (one, carrier)):
            yield f"{one.id} shares an attempt of {one.carrier} that has ended"


def _check_lanes(state: ClusterState) -> Iterator[str]:
    """Check that each pending execution is queued once or blocked by its concurrency key.

    Also check that each lane (FIFO queue of assignable executions) is in order.
    """
    placed: list[str] = []
    for lane, ids in state.lanes.items():
        if any(id_ not in state.executions for id_ in ids):
            yield f"lane {lane} contains unknown executions"
            continue
        serials = [state.executions[id_].ready_serial for id_ in ids]
        if serials != sorted(serials) or not ids:
            yield f"lane {lane} is out of order"
        placed.extend(ids)
        yield from (
            f"{id_} is in the wrong lane"
            for id_ in ids
            if run_queues.lane_of(state.executions[id_]) != lane
        )
    ready = [execution.id for execution in state.executions.values() if execution.ready_serial]
    if sorted(placed) != sorted(ready):
        yield "lanes and ready executions differ"
    for execution in state.executions.values():
        is_pending = execution.state is _S.PENDING
        if execution.ready_serial and not is_pending:
            yield f"{execution.id} is marked ready but is {execution.state}"
        if is_pending and not execution.ready_serial and run_queues.holds_key(state, execution):
            yield f"{execution.id} holds its concurrency key but is in no lane"


def _check_concurrency_keys(state: ClusterState) -> Iterator[str]:
    """Check that the queue of each concurrency key is complete and in order.

    For a key that dead letters block, also check that the dead letter counts add up.
    """
    keyed = [
        item for item in state.executions.values() if run_queues.is_queued_for_key(state, item)
    ]
    if len(keyed) != sum(len(ids) for ids in state.key_queues.values()):
        yield "key queues and keyed executions differ"
    for name, ids in state.key_queues.items():
        if any(id_ not in state.executions for id_ in ids):
            yield f"the queue of key {name} contains unknown executions"
            continue
        serials = [state.executions[id_].key_serial for id_ in ids]
        if serials != sorted(serials):
            yield f"the queue of key {name} is out of order"
    for name, hold in state.key_holds.items():
        if hold.dead_letters <= 0 or hold.execution in state.executions:
            yield f"key {name} has an invalid hold: {hold}"
        counts = [entry.dead_letters for entry in hold.held_for]
        if counts and (min(counts) <= 0 or sum(counts) != hold.dead_letters):
            yield f"the dead letter counts in the hold of key {name} do not add up: {hold}"


def _check_stragglers(state: ClusterState) -> Iterator[str]:
    """Check that each straggler is finished or parked, and awaits a live node or an expiry."""
    keys = sorted((straggler.key, id_) for id_, straggler in state.stragglers.items())
    if keys != sorted((key, id_) for key, ids in state.key_stragglers.items() for id_ in ids):
        yield "stragglers and their index by concurrency key differ"
    wholes = {part_ids.parent_of(name) or name for name in state.stragglers}
    if unbacked := state.leftovers.keys() - wholes:
        yield f"executions have leftovers but no straggler: {sorted(unbacked)}"
    timed = [straggler for straggler in state.stragglers.values() if not straggler.node]
    if len(timed) != len(state.straggler_ends):
        yield "timed stragglers and their expiry index differ"
    for straggler in state.stragglers.values():
        node = state.nodes.get(straggler.node)
        live = state.executions.get(straggler.execution)
        if live is not None and (straggler.node or live.state not in PARKED):
            yield f"{straggler.execution} is both live and a straggler"
        if straggler.node and (node is None or not node.is_up):
            yield (
                f"straggler {straggler.execution} awaits an acknowledgement from {straggler.node}, "
                "which is down or unknown"
            )
        if not straggler.node and not straggler.until_ms:
            yield (
                f"straggler {straggler.execution} blocks its key but has neither a node nor an "
                "expiry"
            )


def _check_waits(state: ClusterState) -> Iterator[str]:
    waiting = [item for item in state.executions.values() if item.state is _S.WAITING]
    if sum(item.wait_until_ms > 0 for item in waiting) != len(state.waits) + len(
        state.standby_waits
    ):
        yield "waits and waiting executions differ"
    for item in state.executions.values():
        awaited = item.progress.awaited if item.progress is not None else ()
        if item.state in (_S.ASSIGNED, _S.PENDING):
            continue  # It may list approvals, whose decisions its owner notices.
        if awaited and item.state is not _S.WAITING:
            yield f"{item.id} awaits signals but is {item.state}"
        if transitions.has_awaited_signal(item) and not item.wait_until_ms:
            yield f"{item.id} is waiting for a signal that has already arrived"
    timed = [
        item
        for item in state.executions.values()
        if item.deadline_at_ms and item.state not in PARKED
    ]
    unstarted = [
        item
        for item in state.executions.values()
        if item.expires_at_ms and item.state is _S.PENDING and not item.started_at_ms
    ]
    if len(unstarted) != len(state.expiries):
        yield "expiries and executions that may expire differ"
    if len(timed) != len(state.deadlines):
        yield "deadlines and executions with a time-out differ"
    held = [item for item in state.executions.values() if item.held_for]
    if len(held) != len(state.holds):
        yield "holds and executions that wait for one node differ"
    parked = [item.id for item in state.executions.values() if item.state in PARKED]
    if sorted(parked) != sorted(state.parked):
        yield "parked executions and their index differ"


def _check_gates(state: ClusterState) -> Iterator[str]:
    """Check that each gate's queue holds exactly its waiting executions, in acceptance order."""
    expected: dict[tuple[str, str], list[tuple[int, str]]] = {}
    for item in state.executions.values():
        name = item.progress.gate if item.progress is not None else ""
        if name and item.state is _S.WAITING:
            position = (item.accepted_serial, item.id)
            expected.setdefault((item.environment, name), []).append(position)
        elif name and item.id not in state.connections[item.environment, name].passes:
            yield f"{item.id} was admitted to connection {name} without a pass"
    for key, connection in state.connections.items():
        if list(connection.waiting) != sorted(expected.pop(key, [])):
            yield f"the queue of connection {key} and its waiting executions differ"
        if connection.pass_times != sorted(connection.passes.values()):
            yield f"the times of the passes of {key} differ from its passes"
        for id_ in connection.passes:
            execution = state.executions.get(id_)
            if execution is None or execution.state not in (_S.PENDING, _S.ASSIGNED):
                yield (f"{id_} has a pass for connection {key} but is neither pending nor assigned")
    if expected:
        yield f"executions are waiting for unknown connections: {sorted(expected)}"


def _check_dedup(state: ClusterState) -> Iterator[str]:
    """Check that each remembered idempotency key maps to exactly one execution."""
    used_keys: list[str] = [item.idempotency_key for item in state.executions.values()]
    used_keys.extend(item.idempotency_key for item in state.ended.values())
    if sorted(used_keys) != sorted(state.keys) or len(set(used_keys)) != len(used_keys):
        yield "idempotency keys and executions differ"
    indexed = [execution_id for window_ids in state.windows.values() for execution_id in window_ids]
    if sorted(indexed) != sorted(state.ended):
        yield "finished executions and their dedup window indexes differ"
    for window, window_ids in state.windows.items():
        records = [
            state.ended[execution_id] for execution_id in window_ids if execution_id in state.ended
        ]
        serials = [ended.serial for ended in records]
        if serials != sorted(serials) or any(ended.window_ms != window for ended in records):
            yield f"the index of dedup window {window} is out of order"
    if any(execution_id in state.ended for execution_id in state.executions):
        yield "an execution is both live and finished"
    retries = [
        (item.origin, item.id)
        for item in state.executions.values()
        if item.origin and part_ids.parent_of(item.id) is None
    ]
    if sorted(retries) != sorted((key, id_) for key, ids in state.retries.items() for id_ in ids):
        yield "unfinished retries and their index differ"


def _check_groups(state: ClusterState) -> Iterator[str]:
    live: Counter[str] = Counter(execution.group for execution in state.executions.values())
    for group in state.groups.values():
        ended = group.completed + group.failed + group.cancelled
        if group.open != live[group.id] or group.accepted != group.open + ended:
            yield (
                f"the counts of group {group.id} do not add up: open {group.open}, live "
                f"{live[group.id]}"
            )


def _check_documents(state: ClusterState) -> Iterator[str]:
    """Check that reference counts cover all references from live and retained records."""
    wanted: Counter[str] = Counter()
    for execution in state.executions.values():
        wanted.update(_referenced_digests(execution))
    for table in state.retained.values():
        for record in table.values():
            wanted.update(record.digests)
    wanted.update(digest for entry in state.baselines.values() for digest in entry.digests)
    for sets in state.key_sets.values():
        wanted.update(part.digest for key_set in sets.values() for part in key_set.parts)
    for queue in state.item_queues.values():
        wanted.update(digest for item in queue.items.values() for digest in item.digests)
    for letter in state.letters.values():
        wanted.update((*letter.digests, *letter.edit.digests))
    for digest, times in wanted.items():
        use = state.documents.get(Digest(digest))
        if use is None or use.count < times:
            yield f"document {digest} has {times} references but a lower reference count"


def _check_retention(state: ClusterState) -> Iterator[str]:
    """Check the index of finished executions whose documents have not been purged yet.

    The index must be in completion order and list no live execution. No retention cutoff may be
    later than cluster time.
    """
    for name, table in state.retained.items():
        order = [(record.ended_at_ms, record.serial) for record in table.values()]
        if order != sorted(order):
            yield f"the retained executions of class {name} are out of order"
        yield from (f"{id_} is both live and retained" for id_ in table if id_ in state.executions)
    for name, before_ms in state.horizons.items():
        if before_ms > state.time_ms:
            yield f"the retention cutoff of {name} is ahead of cluster time"
    if state.trigger_index != trigger_index.build(state):
        yield "the triggers and their index differ"
    if state.routes != listener_routes.build_index(state):
        yield "the enabled listeners and their index differ"
    for deployment in state.deployments.values():
        if deployment.is_deleted and (deployment.environment, deployment.process) in state.triggers:
            yield f"the trigger of the deleted process {deployment.process} is running"
        if deployment.purged_before_ms > state.time_ms:
            yield (f"the retention cutoff of process {deployment.process} is ahead of cluster time")
    owned = {
        record.id for table in state.retained.values() for record in table.values() if record.owner
    }
    if owned != {id_ for process_ids in state.retained_of.values() for id_ in process_ids}:
        yield "retained executions and their per-process index differ"


def _check_dead_letters(state: ClusterState) -> Iterator[str]:
    """Check that resolved dead letters are indexed in order and open ones reference documents."""
    settled = {name for name, letter in state.letters.items() if letter.is_resolved}
    if settled != set(state.resolved_letters):
        yield "resolved dead letters and their index differ"
    serials = [state.letters[name].serial for name in state.resolved_letters if name in settled]
    is_capped = (
        state.rules_version < replay_table.RETENTION_POLICIES
    )  # A legal hold lifts the limit.
    is_too_long = is_capped and len(serials) > dead_letter_resolution.RESOLVED_MAX
    if serials != sorted(serials) or is_too_long:
        yield "the index of resolved dead letters is out of order or too long"
    for name, letter in state.letters.items():
        if not letter.is_resolved and not letter.digests:
            yield f"dead letter {name} is in memory but is open and references no documents"


def _referenced_digests(execution: Execution) -> Iterator[str]:
    yield from execution.input.digests
    if execution.progress is not None:
        yield from execution.progress.position.digests
        for compared in execution.progress.compared.values():
            yield from compared.digests
    for signal in execution.signals.values():
        yield from signal.payload.digests
    yield from (item.request_digest for item in execution.intents.values() if item.request_digest)


def _check_members(state: ClusterState) -> Iterator[str]:
    """Check that the records of joined nodes, join tokens and drains are consistent."""
    for name, admission in state.admissions.items():
        if admission.gone and name in state.nodes:
            yield f"{name} was removed but is still registered"
        if admission.node != name:
            yield f"the admission of {name} names {admission.node}"
    for digest, token in state.join_tokens.items():
        if token.digest != digest or bool(token.used_by) != bool(token.request):
            yield f"join token {digest[:8]} has inconsistent fields"
    for node in state.nodes.values():
        if node.drain_life and not node.is_draining:
            yield f"{node.id} has a shutdown drain recorded but is not draining"
        if bool(node.drain_index) != node.is_draining:
            yield f"the drain flag and drain log index of {node.id} disagree"


def _check_failover_reports(state: ClusterState) -> Iterator[str]:
    """Check the number and order of failover reports, and the totals in each report.

    A report's totals must be at least the number of executions and in-doubt effects that it lists.
    """
    if len(state.losses) > failover_tracking.REPORTS_MAX:
        yield f"too many failover reports: {len(state.losses)}"
    if list(state.losses.values()) != sorted(state.losses.values(), key=lambda loss: loss.index):
        yield "failover reports are out of order"
    for loss in state.losses.values():
        doubts = sum(moved.doubts for moved in loss.executions.values())
        if len(loss.executions) > loss.moved or doubts > loss.doubts:
            yield f"failover report {loss.id} lists more than it counts"
        if loss.repeated > loss.moved:
            yield (
                f"failover report {loss.id} has {loss.repeated} repeated steps but only "
                f"{loss.moved} moved executions"
            )


def _check_tables(state: ClusterState) -> Iterator[str]:
    """Check that the unique indexes and sizes of key tables match their rows."""
    count: Counter[str] = Counter()
    for name, table in state.key_tables.items():
        if not table.rows and not table.stored_rows:
            yield f"the table {name} is empty"
        pairs = [(pair, key) for key, row in table.rows.items() for pair in row.unique]
        if len(pairs) != len(table.unique_index) or dict(pairs) != table.unique_index:
            yield f"the unique keys of {name} and their index differ"
        count[name.environment] += sum(row.size_bytes(key) for key, row in table.rows.items())
    if +count != state.tables_bytes:
        yield f"bytes of tables: counted {state.tables_bytes}, recounted {count}"


def _check_write_claims(state: ClusterState) -> Iterator[str]:
    """Check that each write log's index of claimed records matches its writers."""
    for name, log in state.write_logs.items():
        rebuilt = WriteLog()
        for execution, writer in log.writers.items():
            rebuilt.add_writer(execution, writer)
        if rebuilt.claimed != log.claimed:
            yield f"the claimed records of {name} do not match its writers"


def _check_children(state: ClusterState) -> Iterator[str]:
    """Check that each unfinished child execution is listed by an unfinished parent."""
    listed = [
        part_ids.make_part_id(execution.id, number)
        for execution in state.executions.values()
        for number in (execution.progress.parts_open if execution.progress else ())
    ]
    if sorted(listed) != sorted(name for name in state.executions if part_ids.parent_of(name)):
        yield f"live child executions differ from those listed by parents: {listed}"


def _check_claims(state: ClusterState) -> Iterator[str]:
    """Check that each claim without an expiry is listed by an execution or its leftovers."""
    listed = [
        (name, execution.id)
        for execution in state.executions.values()
        for name in (execution.progress.claims if execution.progress else ())
    ]
    listed += [(name, holder) for holder, kept in state.leftovers.items() for name in kept.claims]
    listed.sort()
    claims = state.claims.items()
    open_claims = sorted(
        (name, execution_id)
        for name, claim in claims
        if not claim.until_ms
        for execution_id in (claim.execution, *claim.others)
    )
    if listed != open_claims:
        yield f"claims listed by executions and open claims differ: {listed}, {open_claims}"
    ends = Counter(state.claim_ends)
    for name, claim in claims:
        if claim.until_ms and not ends[claim.until_ms, name]:
            yield f"claim {name} is missing from the expiry heap"


def _check_credentials(state: ClusterState) -> Iterator[str]:
    """Check that each credential has a unique version that has already been issued."""
    versions = [entry.version for entry in state.credentials.values()]
    if len(set(versions)) < len(versions):
        yield f"credentials share a version: {sorted(versions)}"
    if max(versions, default=0) > state.credentials_version:
        yield f"a credential has a version above the last issued, {state.credentials_version}"


def _check_usage(state: ClusterState) -> Iterator[str]:
    """Yield a message for each environment whose counters are wrong."""
    recounted = {name: Usage(token_last=usage.token_last) for name, usage in state.usage.items()}
    for execution in state.executions.values():
        usage = recounted.setdefault(execution.environment, Usage())
        usage.backlog += 1
        usage.running += execution.state is ExecutionState.ASSIGNED and not execution.carrier
        usage.documents_bytes += quotas.input_bytes(state, execution)
    for table in state.retained.values():
        for record in table.values():
            if record.environment:
                usage = recounted.setdefault(record.environment, Usage())
                usage.documents_bytes += quotas.documents_bytes(state, record.digests)
    for name, usage in recounted.items():
        if usage != (counted := quotas.usage_of(state, name)):
            yield f"usage of {name}: counted {counted}, recounted {usage}"
