"""Hold the triggers that a cluster takes over without their progress, and release them."""

import glob
from collections.abc import Iterable, Mapping
from typing import Final

from molecule.access.grants import Right
from molecule.access.policy import Actor, ActorKind
from molecule.cluster.rules import trigger_starts
from molecule.cluster.state.cluster_state import ClusterState, Deployment
from molecule.hybrid.feature_interface import HybridContext
from molecule.model.hybrid.deployment import StartReply, StartRequest, Wanted
from molecule.model.naming.ids import ProcessName
from molecule.model.operations.administration.cluster import (
    RELEASE_PROCESS,
    ReleaseProcessArguments,
)
from molecule.node.access.records import site_attachment_records
from molecule.node.access.records.record_store import RecordKind
from molecule.node.actions.administration.backup_restore import start_refusal
from molecule.wire.v1 import commands_pb2 as c

_HELD_MOVES: Final = RecordKind("trigger_move", int)
"""On a site, the time of the last move for which it has held each trigger."""


def wanted_holds(state: ClusterState, environment: str, wanted: Wanted) -> list[c.AccessChange]:
    """Return the changes that hold the triggers which the hub names as inherited or moved."""
    moved = _holds_of_moves(state, environment, wanted.moved)
    return holds(state, environment, wanted.inherited) + moved


def holds(state: ClusterState, environment: str, inherited: Iterable[str]) -> list[c.AccessChange]:
    """Return the changes that hold the inherited processes which this cluster has never run."""
    names = ((environment, ProcessName(process)) for process in inherited)
    new = [
        name
        for name in names
        if name not in state.deployments and not trigger_starts.position(state, name)
    ]
    # The same cluster lacks only the processes that were added while it was away. A restored one
    # may also lack processes that ran after its backup.
    if not new or (state.deployed_in(environment) and not state.generation.restored_at_ms):
        return []
    kind, value = trigger_starts.RECORD_KIND, trigger_starts.UNDECIDED.encode()
    return [c.AccessChange(kind=kind, name="/".join(name), value=value) for name in new]


def _holds_of_moves(
    state: ClusterState, environment: str, moved: Mapping[str, int]
) -> list[c.AccessChange]:
    """Return the changes that hold each moved trigger, once for each move."""
    changes = []
    for process, moved_at_ms in moved.items():
        name = f"{environment}/{process}"
        last = state.access.get(_HELD_MOVES.name, name)
        if last is None or _HELD_MOVES.decode(last) < moved_at_ms:
            kind, value = trigger_starts.RECORD_KIND, trigger_starts.UNDECIDED.encode()
            changes.append(c.AccessChange(kind=kind, name=name, value=value))
            changes.append(_HELD_MOVES.put(name, moved_at_ms))
    return changes


def undecided(state: ClusterState, environment: str) -> list[Deployment]:
    """Return the deployments that wait only for the choice of a position."""
    return [
        each
        for each in state.deployed_in(environment)
        if each.held is not None
        and each.held.trigger_only
        and trigger_starts.is_undecided(state, (environment, each.process))
    ]


def at_hub(state: ClusterState) -> list[tuple[str, str]]:
    """Return the environment and the process of each trigger that waits after a move to the hub."""
    names = (
        each.rpartition("/") for each in state.access.kinds.get(trigger_starts.RECORD_KIND, {})
    )
    return [
        (environment, each.process)
        for environment in sorted({name[0] for name in names})
        for each in undecided(state, environment)
        if each.trigger_on and state.runs_here(environment, each.process)
    ]


async def start(context: HybridContext, _hub: str, request: StartRequest) -> StartReply:
    """Release the triggers that can start at the chosen position.

    This needs no opt-in, because the hub asked for the hold. It never lifts that of a restore.
    """
    state, environment = context.state(), request.environment
    is_managed = site_attachment_records.is_managed(state, environment)
    if not is_managed or not context.residency.includes(environment):
        return StartReply()
    return await release(context, request, Actor(ActorKind.HUB, request.actor))


async def release(context: HybridContext, request: StartRequest, caller: Actor) -> StartReply:
    """Release this cluster's held triggers in the name of a caller who may start them."""
    state, environment = context.state(), request.environment
    right = Right((RELEASE_PROCESS.permission,), glob.escape(environment))
    actor = Actor(caller.kind, caller.name, rights=(right,))
    assume = next(key for key, each in trigger_starts.POSITIONS.items() if each == request.start)
    started, refused = list[str](), dict[str, str]()
    for process in (each.process for each in undecided(state, environment)):
        if request.process not in ("", process):
            continue
        if refusal := start_refusal(context.state(), (environment, process), assume):
            refused[process] = refusal
            continue
        arguments = ReleaseProcessArguments(environment=environment, assume=assume, triggers=True)
        await context.api.act(actor, RELEASE_PROCESS, process, arguments)
        started.append(process)
    return StartReply(started=tuple(started), refused=refused)
