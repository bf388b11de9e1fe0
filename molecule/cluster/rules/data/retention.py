"""Track the documents of finished executions so that they can be released later.

Documents are released once they pass the retention cutoffs that `retention_commands.py` advances. A
process with a shorter `retain` option has its own cutoff, which purges all data of its executions.

Invariant: only finished executions are tracked, in completion order.
"""

from collections import OrderedDict
from typing import Final

from molecule.cluster.rules.data import document_refs
from molecule.cluster.rules.scheduling import quotas
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution, PayloadSummary
from molecule.cluster.state.records.retained_documents import RetainedExecution
from molecule.cluster.state.replicated_limits import clamp_duration
from molecule.model.naming.ids import ExecutionId, ProcessName
from molecule.model.runtime.retention_classes import (
    DOCUMENT_CLASSES,
    RetentionClass,
    document_class,
)
from molecule.wire.v1 import commands_pb2 as wire

RULES: Final = 5
"""First rules version with per-process retention cutoffs."""
_ENVIRONMENT_RULES: Final = 7
"""First rules version that records the environment of every retained execution."""


def retain_ms(state: ClusterState, options: wire.VersionOptions) -> int:
    """Return the `retain` option of a version; older rules versions ignore it."""
    return clamp_duration(options.retain_ms) if state.rules_version >= RULES else 0


def cutoff_ms(state: ClusterState, name: RetentionClass) -> int:
    """Return the time before which data of this retention class is purged.

    The history cutoff applies if it is later, because purging history purges every class.
    """
    return max(state.horizons[name], state.horizons[RetentionClass.HISTORY])


def process_cutoff_ms(state: ClusterState, environment: str, process: str) -> int:
    """Return the retention cutoff set by a process's `retain` option; 0 if it has none.

    The cutoff does not apply to executions with dead letters.
    """
    deployment = state.deployments.get((environment, ProcessName(process)))
    return deployment.purged_before_ms if deployment is not None else 0


def has_expired(state: ClusterState, name: RetentionClass) -> bool:
    """Return whether this retention class has an execution whose documents are due for release."""
    first = next(iter(state.retained[name].values()), None)
    return first is not None and first.ended_at_ms < cutoff_ms(state, name)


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
    process = execution.process if _uses_process_cutoff(state, execution) else ""
    is_attributed = process or state.rules_version >= _ENVIRONMENT_RULES
    environment = execution.environment if is_attributed else ""
    changes.dirty.mark("retained", execution.id)
    record = RetainedExecution(
        execution.id, name, state.time_ms, serial, digests, environment, process
    )
    state.retained[name][execution.id] = record
    _count_storage(state, record, 1)
    if record.owner is not None:
        state.retained_of.setdefault(record.owner, OrderedDict())[execution.id] = None


def _count_storage(state: ClusterState, record: RetainedExecution, change: int) -> None:
    if record.environment:
        size_bytes = quotas.documents_bytes(state, record.digests)
        quotas.counters(state, record.environment).documents_bytes += change * size_bytes


def _uses_process_cutoff(state: ClusterState, execution: Execution) -> bool:
    # Redriving a dead letter requires the execution that produced it.
    has_letters = execution.progress is not None and execution.progress.dead_letters > 0
    return state.rules_version >= RULES and not has_letters


def rebuild_index(state: ClusterState) -> None:
    """Rebuild the per-process index of retained executions, and count their storage."""
    state.retained_of.clear()
    every = [record for table in state.retained.values() for record in table.values()]
    for record in sorted(every, key=lambda record: record.serial):
        _count_storage(state, record, 1)
        if record.owner is not None:
            state.retained_of.setdefault(record.owner, OrderedDict())[record.id] = None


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
    done = 0
    while done < at_most and has_expired(state, name):
        _release(state, changes, next(iter(state.retained[name].values())))
        done += 1
    return done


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
            _release(state, changes, record)
            done += 1
    return done


def _release(state: ClusterState, changes: Changes, record: RetainedExecution) -> None:
    changes.dirty.mark("retained", record.id)
    del state.retained[record.retention_class][record.id]
    if record.owner is not None:
        process_ids = state.retained_of[record.owner]
        del process_ids[record.id]
        if not process_ids:
            del state.retained_of[record.owner]
    _count_storage(state, record, -1)
    document_refs.release(state, changes, record.digests)
