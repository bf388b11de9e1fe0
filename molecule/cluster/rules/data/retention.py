"""Track the documents of finished executions so that they can be released later.

Documents are released once they pass the retention cutoffs that `retention_commands.py` advances. A
process with a shorter `retain` option has its own cutoff, which purges all data of its executions.

Invariant: only finished executions are tracked, in completion order.
"""

from collections import OrderedDict
from collections.abc import Container, Iterator
from dataclasses import replace
from itertools import islice

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import document_refs
from molecule.cluster.rules.scheduling import quotas
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution, PayloadSummary
from molecule.cluster.state.records import retention_policy
from molecule.cluster.state.records.retained_documents import RetainedExecution
from molecule.cluster.state.records.retention_policy import Cutoffs
from molecule.cluster.state.replicated_limits import clamp_duration
from molecule.model.naming.ids import Digest, ExecutionId, ProcessName
from molecule.model.runtime.retention_classes import (
    DOCUMENT_CLASSES,
    RetentionClass,
    document_class,
)
from molecule.wire.v1 import commands_pb2 as wire


def retain_ms(options: wire.VersionOptions) -> int:
    """Return the `retain` option of a version."""
    return clamp_duration(options.retain_ms)


def cutoff_ms(state: ClusterState, name: RetentionClass) -> int:
    """Return the time before which data of this retention class is purged.

    The history cutoff applies if it is later, because purging history purges every class.
    """
    return max(state.horizons[name], state.horizons[RetentionClass.HISTORY])


def cutoff_for(state: ClusterState, name: RetentionClass, environment: str, process: str) -> int:
    """Return the cutoff of a class for one process, given retention policies and legal holds.

    If the record does not name its process, the earliest possible cutoff applies.
    """
    if process:
        own = retention_policy.own_cutoffs(state.access, environment, process)
        return own[name] if own else cutoff_ms(state, name)
    every = retention_policy.all_own_cutoffs(state.access)
    possible = (cutoffs[name] for owner, cutoffs in every.items() if environment in ("", owner[0]))
    return min([cutoff_ms(state, name), *possible])


def current_cutoffs(state: ClusterState, environment: str, process: str) -> Cutoffs:
    """Return the cutoff of each class for one process."""
    return {name: cutoff_for(state, name, environment, process) for name in RetentionClass}


def with_own_cutoffs(state: ClusterState) -> list[DeploymentName]:
    """Return the processes that a retention policy or a legal hold covers or has covered."""
    access = state.access
    return [
        name
        for name in sorted(state.deployments)
        if retention_policy.own_cutoffs(access, *name) or retention_policy.is_covered(access, *name)
    ]


def next_cutoffs(
    state: ClusterState, owner: DeploymentName, current: Cutoffs, *, now_ms: int
) -> Cutoffs:
    """Return the values to which a purge advances a process's own cutoffs."""
    if retention_policy.hold_on(state.access, *owner):
        return current
    policy = retention_policy.policy_of(state.access, *owner)
    return {
        name: max(at_ms, now_ms - policy.period_ms(name) if policy else cutoff_ms(state, name))
        for name, at_ms in current.items()
    }


def process_cutoff_ms(state: ClusterState, environment: str, process: str) -> int:
    """Return the retention cutoff set by a process's `retain` option; 0 if it has none.

    The cutoff does not apply to executions with dead letters.
    """
    deployment = state.deployments.get((environment, ProcessName(process)))
    return deployment.purged_before_ms if deployment is not None else 0


def has_expired(state: ClusterState, name: RetentionClass) -> bool:
    """Return whether this retention class has an execution whose documents are due for release."""
    return next(_expired(state, name), None) is not None


def _expired(state: ClusterState, name: RetentionClass) -> Iterator[RetainedExecution]:
    records = state.retained[name]
    queues = [(iter(records), cutoff_ms(state, name))]
    if retention_policy.CUTOFFS_KIND in state.access.kinds:
        # In a single queue, the executions that are kept longer would block all later ones.
        groups = [group for group in sorted(state.retained_groups) if group[0] is name]
        queues = [(iter(state.retained_groups[each]), cutoff_for(state, *each)) for each in groups]
    for executions, before_ms in queues:
        for execution in executions:
            if records[execution].ended_at_ms >= before_ms:
                break
            yield records[execution]


def retain(
    state: ClusterState,
    execution: Execution,
    changes: Changes,
    *,
    result: PayloadSummary,
    serial: int,
) -> None:
    """Record the documents that a finishing execution references; most reference none."""
    digests = (*execution.input.digests, *result.digests)
    if not digests:
        return
    name = document_class(execution.state)
    is_exempt = not _uses_process_cutoff(execution)
    has_letters = is_exempt and state.rules_version >= replay_table.RETENTION_POLICIES
    process = execution.process if has_letters or not is_exempt else ""
    is_attributed = process or state.rules_version >= replay_table.RETAINED_ENVIRONMENT
    environment = execution.environment if is_attributed else ""
    changes.dirty.mark("retained", execution.id)
    record = RetainedExecution(
        execution.id, name, state.time_ms, serial, digests, environment, process, has_letters
    )
    state.retained[name][execution.id] = record
    _index(state, record)


def _index(state: ClusterState, record: RetainedExecution) -> None:
    _count_storage(state, record, 1)
    state.retained_groups.setdefault(record.group, OrderedDict())[record.id] = None
    if record.owner is not None:
        state.retained_of.setdefault(record.owner, OrderedDict())[record.id] = None


def _count_storage(state: ClusterState, record: RetainedExecution, change: int) -> None:
    if record.environment:
        size_bytes = quotas.documents_bytes(state, record.digests)
        quotas.counters(state, record.environment).documents_bytes += change * size_bytes


def _uses_process_cutoff(execution: Execution) -> bool:
    # Redriving a dead letter requires the execution that produced it.
    has_letters = execution.progress is not None and execution.progress.dead_letters > 0
    return not has_letters


def rebuild_index(state: ClusterState) -> None:
    """Rebuild the per-process index of retained executions, and count their storage."""
    state.retained_of.clear()
    state.retained_groups.clear()
    every = [record for table in state.retained.values() for record in table.values()]
    for record in sorted(every, key=lambda record: record.serial):
        _index(state, record)


def find(state: ClusterState, execution: ExecutionId) -> RetainedExecution | None:
    """Return the retention record of an execution, if any."""
    for name in DOCUMENT_CLASSES:
        record = state.retained[name].get(execution)
        if record is not None:
            return record
    return None


def release_expired(
    state: ClusterState, changes: Changes, name: RetentionClass, *, at_most: int
) -> int:
    """Release the documents of the oldest executions that are past the retention cutoff.

    Return the number of executions, which is at most `at_most`.
    """
    expired = list(islice(_expired(state, name), at_most))
    for record in expired:
        release(state, changes, record)
    return len(expired)


def oldest_expired_of_process(
    state: ClusterState, owner: DeploymentName
) -> RetainedExecution | None:
    """Return the oldest retained execution of a process if it is past the process's cutoff."""
    first = next(iter(state.retained_of.get(owner, ())), None)
    record = find(state, first) if first is not None else None
    is_due = record is not None and record.ended_at_ms < process_cutoff_ms(state, *owner)
    return record if is_due else None


def release_expired_by_process(state: ClusterState, changes: Changes, *, at_most: int) -> int:
    """Release the documents of executions that are past their process's retention cutoff.

    Return the number of executions, which is at most `at_most`.
    """
    done = 0
    for owner in sorted(state.retained_of):
        while done < at_most and (record := oldest_expired_of_process(state, owner)) is not None:
            release(state, changes, record)
            done += 1
    return done


def exchange(
    state: ClusterState,
    changes: Changes,
    record: RetainedExecution,
    added: tuple[Digest, ...],
    released: Container[str],
) -> None:
    """Replace some documents of a finished execution with others that are already counted."""
    kept = tuple(digest for digest in record.digests if digest not in released)
    if not (kept or added):
        release(state, changes, record)
        return
    changes.dirty.mark("retained", record.id)
    new = state.retained[record.retention_class][record.id] = replace(record, digests=kept + added)
    _count_storage(state, record, -1)
    _count_storage(state, new, 1)
    document_refs.release(state, changes, (each for each in record.digests if each in released))


def release(state: ClusterState, changes: Changes, record: RetainedExecution) -> None:
    """Release the documents of a finished execution."""
    changes.dirty.mark("retained", record.id)
    del state.retained[record.retention_class][record.id]
    del state.retained_groups[record.group][record.id]
    if not state.retained_groups[record.group]:
        del state.retained_groups[record.group]
    if record.owner is not None:
        process_ids = state.retained_of[record.owner]
        del process_ids[record.id]
        if not process_ids:
            del state.retained_of[record.owner]
    _count_storage(state, record, -1)
    document_refs.release(state, changes, record.digests)
