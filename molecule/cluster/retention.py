"""Track the documents of finished executions so that they can be released later.

Documents are released once they pass the retention cutoffs that `retention_commands.py` advances. A
process with a shorter `retain` option has its own cutoff, which purges all data of its executions.

Invariant: only finished executions are tracked, in completion order.
"""

from collections import OrderedDict
from typing import Final

from molecule.cluster import documents
from molecule.cluster.bounds import duration
from molecule.cluster.changes import Changes
from molecule.cluster.execution import Execution, PayloadMark
from molecule.cluster.kept import Retained
from molecule.cluster.state import ClusterState, DeploymentName
from molecule.model.ids import ExecutionId, ProcessName
from molecule.model.retention import DOCUMENT_CLASSES, RetentionClass, of_documents
from molecule.wire.v1 import commands_pb2 as wire

RULES: Final = 5
"""First rules version with per-process retention cutoffs."""


def retain_ms(state: ClusterState, options: wire.VersionOptions) -> int:
    """Return the `retain` option of a version; older rules versions ignore it."""
    return duration(options.retain_ms) if state.rules_version >= RULES else 0


def horizon_ms(state: ClusterState, name: RetentionClass) -> int:
    """Return the cutoff of a retention class; purging history purges every class."""
    return max(state.horizons[name], state.horizons[RetentionClass.HISTORY])


def own_horizon_ms(state: ClusterState, environment: str, process: str) -> int:
    """Return a process's own cutoff, which does not apply to executions with dead letters."""
    deployment = state.deployments.get((environment, ProcessName(process)))
    return deployment.purged_before_ms if deployment is not None else 0


def is_behind(state: ClusterState, name: RetentionClass) -> bool:
    """Return whether a retention class has references past its cutoff."""
    first = next(iter(state.retained[name].values()), None)
    return first is not None and first.ended_at_ms < horizon_ms(state, name)


def retain(
    state: ClusterState, execution: Execution, changes: Changes, *, result: PayloadMark, serial: int
) -> None:
    """Record the documents that a finishing execution references; most reference none."""
    digests = (*execution.input.digests, *result.digests)
    if not digests:
        return
    name = of_documents(execution.state)
    owner = (execution.environment, execution.process) if _is_own(state, execution) else None
    changes.dirty.mark("retained", execution.id)
    state.retained[name][execution.id] = Retained(
        execution.id, name, state.time_ms, serial, digests, owner
    )
    if owner is not None:
        state.retained_of.setdefault(owner, OrderedDict())[execution.id] = None


def _is_own(state: ClusterState, execution: Execution) -> bool:
    # Redriving a dead letter requires the execution that produced it.
    has_letters = execution.progress is not None and execution.progress.dead_letters > 0
    return state.rules_version >= RULES and not has_letters


def put_in_lines(state: ClusterState) -> None:
    """Rebuild the per-process index of retained executions."""
    state.retained_of.clear()
    every = [kept for table in state.retained.values() for kept in table.values()]
    for kept in sorted(every, key=lambda kept: kept.serial):
        if kept.owner is not None:
            state.retained_of.setdefault(kept.owner, OrderedDict())[kept.id] = None


def retained(state: ClusterState, execution: ExecutionId) -> Retained | None:
    """Return the retention record of an execution, if any."""
    for name in DOCUMENT_CLASSES:
        found = state.retained[name].get(execution)
        if found is not None:
            return found
    return None


def release(state: ClusterState, changes: Changes, name: RetentionClass, *, at_most: int) -> int:
    """Release the references of the oldest executions past the cutoff; return how many."""
    done = 0
    while done < at_most and is_behind(state, name):
        _let_go(state, changes, next(iter(state.retained[name].values())))
        done += 1
    return done


def behind_own(state: ClusterState, owner: DeploymentName) -> Retained | None:
    """Return the oldest retained execution of a process if it is past the process's cutoff."""
    first = next(iter(state.retained_of.get(owner, ())), None)
    kept = retained(state, first) if first is not None else None
    is_due = kept is not None and kept.ended_at_ms < own_horizon_ms(state, *owner)
    return kept if is_due else None


def release_own(state: ClusterState, changes: Changes, *, at_most: int) -> int:
    """Release the references of executions past their process's cutoff; return how many."""
    done = 0
    for owner in sorted(state.retained_of):
        while done < at_most and (kept := behind_own(state, owner)) is not None:
            _let_go(state, changes, kept)
            done += 1
    return done


def _let_go(state: ClusterState, changes: Changes, kept: Retained) -> None:
    changes.dirty.mark("retained", kept.id)
    del state.retained[kept.retention_class][kept.id]
    if kept.owner is not None:
        line = state.retained_of[kept.owner]
        del line[kept.id]
        if not line:
            del state.retained_of[kept.owner]
    documents.release(state, changes, kept.digests)
