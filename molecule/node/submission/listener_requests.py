"""Resolve the listener, the caller and the idempotency key of a request to an HTTP listener.

The gateway only matches the path against a cached route table.

Invariant: the rules of the version that is active on this node apply, so a gateway with a stale
table cannot admit a caller under old rules.
"""

import hashlib
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, Final

import orjson
import structlog

from molecule.access import policy
from molecule.access.policy import Actor, ActorKind
from molecule.cluster.rules.executions import stored_keys
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.cluster.state.records.listener import Listener
from molecule.component.http.listener_protocols import CHECKED_AUTHS
from molecule.model.errors import (
    InMaintenance,
    MoleculeError,
    NotFound,
    Unauthenticated,
    Unavailable,
)
from molecule.model.naming.idempotency_keys import created_at_ms, key_or_batch_created_at_ms
from molecule.model.naming.ids import IdempotencyKey, ProcessName
from molecule.model.operations.declaration.base import SUBMIT
from molecule.model.runtime.versions import version_traits
from molecule.node.access.authentication import Authenticator
from molecule.node.access.external_credentials import is_jwt
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w

_log = structlog.get_logger()

_KEY_LENGTH_MAX: Final = 200
_CALLER: Final = b'"caller":{'
_CLIENT: Final = b'"client":'


def find_listener(state: ClusterState, request: d.SubmitRequest) -> Listener | None:
    """Return the listener that received `request`, or None for a direct submission.

    Raises `NotFound` if the listener no longer exists.
    """
    if not request.listener:
        return None
    deployment = state.deployments.get((request.environment, ProcessName(request.process)))
    listener = None
    if deployment is not None and deployment.trigger_on:
        listener = state.versions[deployment.process, deployment.version].listener
    if listener is None or f"{listener.method} {listener.path}" != request.listener:
        raise no_listener_error(request)
    return listener


def version_with(state: ClusterState, request: d.SubmitRequest, trait: str) -> Version | None:
    """Return the active version of the requested process if it has this trait."""
    deployment = state.deployments.get((request.environment, ProcessName(request.process)))
    version = deployment and state.versions[deployment.process, deployment.version]
    return version if version and trait in version.traits else None


def add_client(state: ClusterState, request: d.SubmitRequest, actor: Actor) -> None:
    """Set `$trigger.caller.client`, which the gateway cannot know, unless it is already set."""
    if actor.kind is ActorKind.TRIGGER:
        return
    for submission in request.submissions:
        # Parsing the input would block the event loop. The gateway writes `caller` before every
        # key that the client chooses.
        head, marker, rest = submission.input.partition(_CALLER)
        if not marker or rest.startswith(_CLIENT):
            continue
        client = orjson.dumps(actor.subject)
        submission.input = b"".join((head, marker, _CLIENT, client, b",", rest))
        if version_with(state, request, version_traits.DECLARES_API):
            # Another client that sends the same idempotency key must not get this response.
            submission.content += actor.subject


def no_listener_error(request: d.SubmitRequest) -> NotFound:
    """Return the error after which a gateway reloads its routes."""
    return NotFound("there is no listener for this method and path", listener=request.listener)


def derives_keys(state: ClusterState, request: d.SubmitRequest) -> bool:
    """Return whether a worker may compute the idempotency keys from the request's content.

    If so, the keys are unknown until a worker has evaluated the request.
    """
    listener = find_listener(state, request)
    return listener is not None and listener.checked


def paused_error(state: ClusterState, request: d.SubmitRequest) -> InMaintenance | None:
    """Return the error for new requests to a paused listener, or None if it is not paused.

    Requests that were accepted before the pause still get their original response.
    """
    name = (request.environment, ProcessName(request.process))
    paused = state.controls.triggers.get(name) if request.listener else None
    if paused is None:
        return None
    because = f": {paused.reason}" if paused.reason else ""
    return InMaintenance(f"the trigger of {request.process} is paused{because}")


async def submitting_actor(
    state: ClusterState, request: d.SubmitRequest, authenticator: Authenticator
) -> Actor:
    """Return the submitting actor. That is the trigger if the listener identifies no caller."""
    listener, credentials = find_listener(state, request), request.credentials
    auth = "token" if listener is None else listener.auth
    is_unchecked = auth in CHECKED_AUTHS and auth != request.admitted
    if is_unchecked or (auth == "mtls") != bool(credentials.certificate):
        # The gateway applied the rules of an earlier version and must refresh its routes.
        raise NotFound(
            "the listener was changed while the request was being handled",
            listener=request.listener,
        )
    if auth == "oidc" and request.admitted != auth:  # Otherwise, this site's hub has checked it.
        require_jwt(credentials.bearer)
    if auth != "none" and auth not in CHECKED_AUTHS:
        return await authenticator.authenticate(credentials)
    return Actor(ActorKind.TRIGGER, f"{request.environment}/{request.process}")


def require_jwt(bearer: str) -> None:
    """Raise `Unauthenticated` unless the token has the form that `auth: oidc` requires."""
    if not is_jwt(bearer):
        raise Unauthenticated(
            "this listener requires a JWT from the identity provider: send it as "
            "'Authorization: Bearer …'"
        )


async def authenticate_caller(
    state: ClusterState,
    request: d.ActRequest,
    ask_worker: Callable[[w.WorkerRequest], Awaitable[w.WorkerReply]],
) -> None:
    """Verify the caller's credentials against the listener of the active version.

    A worker does the check, because only workers read secrets. Raises `Unauthenticated`, or
    `NotFound` if the listener no longer exists or no longer uses one of `CHECKED_AUTHS`.
    """
    fields = orjson.loads(request.json)
    environment, process = fields["environment"], request.id
    lookup = d.SubmitRequest(environment=environment, process=process, listener=fields["listener"])
    listener = find_listener(state, lookup)
    # A gateway with a stale route would mask another location, and so store the token.
    masked = fields.get("token_in", "")
    if listener is None or listener.auth not in CHECKED_AUTHS or listener.token_in != masked:
        raise NotFound(
            "the listener was changed while the request was being handled", listener=lookup.listener
        )
    evaluation = w.EvaluateDoor(
        version=state.deployments[environment, ProcessName(process)].version,
        process=process,
        environment=environment,
        came=w.CameRequest(headers=fields["headers"], body=request.files["body"]),
    )
    reply = await ask_worker(w.WorkerRequest(door=evaluation))
    if reply.code == Unauthenticated.code:
        facts = {"credentials_missing": reply.lacks_credentials, "ping": reply.is_ping}
        set_facts: dict[str, Any] = {name: True for name, is_set in facts.items() if is_set}
        if reply.HasField("response"):
            headers = {each.name: each.value for each in reply.response.headers}
            set_facts["handshake"] = {"headers": headers, "body": reply.response.body.decode()}
        raise Unauthenticated(reply.message, auth=listener.auth, **set_facts)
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


def effective_key(state: ClusterState, request: d.SubmitRequest, actor: Actor, key: str) -> str:
    """Return the effective idempotency key of a submission.

    The key of a caller without an API token is scoped to the listener. Otherwise any caller could
    use up the key of a scheduled run or of another caller's request in advance. The key of
    a caller with limited rights is scoped to the process, so that it cannot reveal or block an
    execution elsewhere.
    """
    if actor.kind is ActorKind.TRIGGER:
        # Generated keys contain a timestamp and are too random to guess.
        is_scoped = request.listener and created_at_ms(key) is None
        return scoped_key(request.environment, request.process, key) if is_scoped else key
    # A caller's rights may change between two attempts, so a key that is in use takes precedence.
    limited = limited_caller_key(request.environment, request.process, key)
    if limited in state.keys:
        return limited
    if policy.allows(actor, SUBMIT):
        return key
    execution = state.keys.get(IdempotencyKey(key))
    known = execution and (state.executions.get(execution) or stored_keys.find(state, execution))
    if not known:
        # Only an unchanged key can be rejected as too old.
        return limited if key_or_batch_created_at_ms(key) is None else key
    is_own = (known.environment, known.process) == (request.environment, request.process)
    return key if is_own else limited


def known_keys(state: ClusterState, request: d.SubmitRequest, actor: Actor) -> Iterator[bool]:
    """Yield, for each submission, whether its idempotency key has already been accepted."""
    for submission in request.submissions:
        yield effective_key(state, request, actor, submission.idempotency_key) in state.keys


def limited_caller_key(environment: str, process: str, key: str) -> str:
    """Return the key that is stored for a caller who may not submit to every process."""
    return scoped_key(f"@{environment}", process, key)


def scoped_key(environment: str, process: str, value: str) -> str:
    """Return an idempotency key that is scoped to one process, as `dedup` requires."""
    key = f"{environment}/{process}/{value}"
    if len(key) <= _KEY_LENGTH_MAX and key.isascii() and key.isprintable() and " " not in key:
        return key
    return f"{environment}/{process}/sha256:{hashlib.sha256(value.encode()).hexdigest()}"
