"""Keep the retries of one execution from running concurrently if they may be compensated.

Retries and redrives send the effect keys of their origin. If one of them undid an effect, a target
would still tell the other that the effect is done.

Invariant: `state.retries` lists exactly the unfinished executions that have an origin and are not
children.
"""

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.executions import event_reruns
from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.cluster.state.command_outcome import Rejected
from molecule.cluster.state.execution import Execution
from molecule.model.naming import part_ids
from molecule.model.runtime.versions import version_traits
from molecule.wire.v1 import commands_pb2 as wire


def check(state: ClusterState, command: wire.SubmitExecution, version: Version) -> Rejected | None:
    """Return a rejection if a new retry or redrive conflicts with an unfinished one."""
    if (
        state.rules_version < replay_table.EXCLUSIVE_RETRIES
        or not command.origin
        or command.trigger_token
    ):
        return None
    other = undoing_retry(state, command.origin, version)
    # Redrives have different documents, and therefore different effect keys.
    if other is None or (command.HasField("redrive") and event_reruns.is_redrive(other)):
        return None
    return Rejected("retry_unfinished", {"execution": other.id})


def undoing_retry(state: ClusterState, origin: str, version: Version | None) -> Execution | None:
    """Return an unfinished retry or redrive of `origin`, if it or `version` may undo effects."""
    name = next(iter(state.retries.get(origin, ())), None)
    if name is None:
        return None
    other = state.executions[name]
    traits = run_queues.version_of(state, other).traits + (version.traits if version else ())
    return other if other.undo or version_traits.UNDOES in traits else None


def add(state: ClusterState, execution: Execution) -> None:
    """Index an unfinished execution. Call in acceptance order."""
    if execution.origin and part_ids.parent_of(execution.id) is None:
        state.retries.setdefault(execution.origin, {})[execution.id] = None


def remove(state: ClusterState, execution: Execution) -> None:
    """Remove a finished execution from the index."""
    others = state.retries.get(execution.origin)
    if others is not None:
        others.pop(execution.id, None)
        if not others:
            del state.retries[execution.origin]
