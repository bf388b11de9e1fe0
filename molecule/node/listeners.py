"""Resolve the listener, the caller and the idempotency key of a request to an HTTP listener.

The gateway only matches the path against a cached route table.

Invariant: the rules of the version that is active on this node apply, so a gateway with a stale
table cannot admit a caller under old rules.
"""

import hashlib
from collections.abc import Awaitable, Callable
from typing import Final

import orjson
import structlog

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.listener import Listener
from molecule.cluster.state import ClusterState
from molecule.component.listening import CHECKED_AUTHS
from molecule.model.errors import (
    InMaintenance,
    MoleculeError,
    NotFound,
    Unauthenticated,
    Unavailable,
)
from molecule.model.ids import ProcessName
from molecule.model.keys import made_at_ms
from molecule.node.identify import Identifier
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w

_log = structlog.get_logger()

_KEY_LENGTH_MAX: Final = 200


def of(state: ClusterState, request: d.SubmitRequest) -> Listener | None:
    """Return the listener that received `request`, or None for a direct submission.

    Raises `NotFound` if the listener no longer exists.
    """
    if not request.listener:
        return None
    deployment = state.deployments.get((request.environment, ProcessName(request.process)))
    found = None
    if deployment is not None and deployment.trigger_on:
        found = state.versions[deployment.process, deployment.version].listener
    if found is None or f"{found.method} {found.path}" != request.listener:
        raise NotFound("there is no listener for this method and path", listener=request.listener)
    return found


def gives_keys(state: ClusterState, request: d.SubmitRequest) -> bool:
    """Return whether a worker may derive the idempotency keys, which are unknown until then."""
    found = of(state, request)
    return found is not None and found.checked


def refusal(state: ClusterState, request: d.SubmitRequest) -> InMaintenance | None:
    """Return the error for new requests to a paused listener, or None if it is not paused.

    Requests that were accepted before the pause still get their original response.
    """
    name = (request.environment, ProcessName(request.process))
    paused = state.steering.triggers.get(name) if request.listener else None
    if paused is None:
        return None
    because = f": {paused.reason}" if paused.reason else ""
    return InMaintenance(f"the trigger of {request.process} is paused{because}")


def actor(state: ClusterState, request: d.SubmitRequest, identifier: Identifier) -> Actor:
    """Return the submitting actor. For a listener without token auth, that is the trigger."""
    found = of(state, request)
    if found is None or found.auth == "token":
        return identifier.actor(request.credentials.bearer)
    if found.auth not in ("none", request.admitted):
        # The gateway applied the rules of an earlier version and must refresh its routes.
        raise NotFound(
            "the listener was changed while the request was being handled",
            listener=request.listener,
        )
    return Actor(ActorKind.TRIGGER, f"{request.environment}/{request.process}")


async def admit(
    state: ClusterState,
    request: d.ActRequest,
    ask_worker: Callable[[w.WorkerRequest], Awaitable[w.WorkerReply]],
) -> None:
    """Verify the caller's credentials against the listener of the active version.

    A worker does the check, because only workers read secrets. Raises `Unauthenticated`, or
    `NotFound` if the listener no longer exists or no longer uses a key.
    """
    told = orjson.loads(request.json)
    environment, process = told["environment"], request.id
    asked = d.SubmitRequest(environment=environment, process=process, listener=told["listener"])
    found = of(state, asked)
    if found is None or found.auth not in CHECKED_AUTHS:
        raise NotFound(
            "the listener was changed while the request was being handled", listener=asked.listener
        )
    door = w.EvaluateDoor(
        version=state.deployments[environment, ProcessName(process)].version,
        process=process,
        environment=environment,
        came=w.CameRequest(headers=told["headers"], body=request.files["body"]),
    )
    reply = await ask_worker(w.WorkerRequest(door=door))
    if reply.code == Unauthenticated.code:
        raise Unauthenticated(reply.message, auth=found.auth)
    if reply.code in (NotFound.code, Unavailable.code):
        raise Unavailable("this node cannot load the process at the moment")
    if reply.code:
        # Log the details for operators, because the caller cannot fix this.
        _log.error(
            "listener_without_key", environment=environment, process=process, error=reply.message
        )
        raise MoleculeError(
            "the listener cannot authenticate callers because its key cannot be read"
        )


def key_of_caller(request: d.SubmitRequest, actor: Actor, key: str) -> str:
    """Return the effective idempotency key of a submission.

    The key of a caller without an API token is scoped to the listener. Otherwise any caller could
    use up the key of a scheduled run or of another caller's request in advance.
    """
    is_stranger = bool(request.listener) and actor.kind is ActorKind.TRIGGER
    # Generated keys contain a timestamp and are too random to guess.
    if not is_stranger or made_at_ms(key) is not None:
        return key
    return own_key(request.environment, request.process, key)


def own_key(environment: str, process: str, value: str) -> str:
    """Return an idempotency key that is scoped to one process, as `dedup` requires."""
    key = f"{environment}/{process}/{value}"
    if len(key) <= _KEY_LENGTH_MAX and key.isascii() and key.isprintable() and " " not in key:
        return key
    return f"{environment}/{process}/sha256:{hashlib.sha256(value.encode()).hexdigest()}"
