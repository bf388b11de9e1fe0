"""Keep webhook captures in the replicated records, so that any node can receive the request.

Invariant: a capture stores at most one request, so a sender without credentials causes at most one
commit. Only a caller with `payload.read` for the process can start or read a capture.
"""

import secrets
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from itertools import count, takewhile
from typing import Final

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import Conflict, NotFound
from molecule.model.naming import http_path
from molecule.model.naming.bearer_secrets import secret_digest, session_id
from molecule.model.operations import webhook_captures as operations
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.node.access.request_guard import current_caller
from molecule.node.design import draft_store
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.wire.v1 import commands_pb2 as c

LIFETIME_MS: Final = 10 * 60_000
"""How long a capture waits for its request, and how long it then keeps the request."""
CAPTURES_MAX: Final = 50

_SECRET_BYTES: Final = 24
_NOT_LISTENING: Final = (
    "this test URL has expired or has already received its request; choose "
    '"Listen for a test call" in the console to get a new one'
)


@dataclass(frozen=True, slots=True)
class Capture:
    """The record of a process's capture. `chunks` is 0 until the request has arrived."""

    digest: str
    method: str
    path: str
    body: str
    expires_at_ms: int
    chunks: int = 0
    token_in: str = ""

    @property
    def id(self) -> str:
        """The public name of the capture, which does not reveal its URL."""
        return session_id(self.digest)


_CAPTURES: Final = RecordKind("webhook_capture", Capture)
_CHUNKS: Final = RecordKind("webhook_capture_chunk", str)


class WebhookCaptureHandlers:
    """Starts, fills, reads and deletes captures. A process has at most one."""

    def __init__(self, records: RecordStore, now_ms: Callable[[], int]) -> None:
        self._records, self._now_ms = records, now_ms

    @handles_action(operations.START_CAPTURE)
    async def _start(self, call: ActionCall[operations.ListenerArguments]) -> View:
        _require_payloads(call.actor, call.name)
        if len(self._current().keys() - {call.name}) >= CAPTURES_MAX:
            raise Conflict(
                f"{CAPTURES_MAX} webhooks are already listening for a test call; try again in "
                f"{LIFETIME_MS // 60_000} minutes"
            )
        secret, listener = secrets.token_urlsafe(_SECRET_BYTES), call.arguments
        capture = Capture(
            digest=secret_digest(secret),
            method=listener["method"],
            path=listener["path"],
            body=listener["body"],
            token_in=listener.get("token_in", ""),
            expires_at_ms=self._now_ms() + LIFETIME_MS,
        )
        change = _CAPTURES.put(call.name, capture, expires_at_ms=capture.expires_at_ms)
        changes = [*self._chunk_deletions(call.name), change]
        await self._records.commit(call.actor, changes, within_s=call.within_s)
        await call.wait_until_visible()
        return {
            "id": capture.id,
            "path": f"{http_path.CAPTURE_PREFIX}{secret}{capture.path}",
            "expires_at_ms": capture.expires_at_ms,
        }

    @handles_read(operations.GET_CAPTURE)
    async def _get(self, name: str, query: Mapping[str, str]) -> View:
        _require_payloads(current_caller(), name)
        capture = self._records.get(_CAPTURES, name)
        if capture is None or capture.id != query["id"]:
            return {"state": "ended"}
        if not capture.chunks:
            return {"state": "listening"}
        chunks = [self._records.get(_CHUNKS, f"{name}/{n}") for n in range(capture.chunks)]
        if None in chunks:
            return {"state": "ended"}  # The capture expired after its record was read.
        return {"state": "captured", **await draft_store.unpack(list(filter(None, chunks)))}

    @handles_action(operations.DELETE_CAPTURE)
    async def _delete(self, call: ActionCall[operations.CaptureIdArguments]) -> View:
        capture = self._records.get(_CAPTURES, call.name)
        if capture is not None and capture.id == call.arguments["id"]:
            changes = [*self._chunk_deletions(call.name), _CAPTURES.delete(call.name)]
            await self._records.commit(call.actor, changes, within_s=call.within_s)
            await call.wait_until_visible()
        return {"state": "ended"}

    @handles_read(operations.GET_CAPTURE_LISTENER)
    async def _get_listener(self, _name: str, query: Mapping[str, str]) -> View:
        name, capture = self._listening(query["digest"])
        process = name.partition("/")[2]
        return {
            "process": process,
            "method": capture.method,
            "path": capture.path,
            "body": capture.body,
            "token_in": capture.token_in,
        }

    @handles_action(operations.STORE_CAPTURE)
    async def _store(self, call: ActionCall[operations.CapturedArguments]) -> View:
        chunks = await draft_store.pack("the request", call.arguments["sample"])
        name, capture = self._listening(call.arguments["digest"])
        until_ms = self._now_ms() + LIFETIME_MS
        capture = replace(capture, chunks=len(chunks), expires_at_ms=until_ms)
        version = self._records.version(_CAPTURES, name)
        changes = [_CAPTURES.put(name, capture, expected=version, expires_at_ms=until_ms)]
        changes += (
            _CHUNKS.put(f"{name}/{number}", text, expires_at_ms=until_ms)
            for number, text in enumerate(chunks)
        )
        try:
            await self._records.commit(call.actor, changes, within_s=call.within_s)
        except Conflict:
            raise NotFound(_NOT_LISTENING) from None  # Another request arrived first.
        return {}

    def _current(self) -> dict[str, Capture]:
        captures = self._records.all(_CAPTURES).items()
        return {name: each for name, each in captures if self._records.version(_CAPTURES, name)}

    def _listening(self, digest: str) -> tuple[str, Capture]:
        for name, capture in self._current().items():
            if capture.digest == digest and not capture.chunks:
                return name, capture
        raise NotFound(_NOT_LISTENING)

    def _chunk_deletions(self, name: str) -> list[c.AccessChange]:
        """Return at least one deletion, because any change also removes all expired chunks."""
        capture = self._records.get(_CAPTURES, name)
        count = max(1, capture.chunks if capture else 0)
        return [_CHUNKS.delete(f"{name}/{number}") for number in range(count)]


def stored(
    state: ClusterState, environment: str
) -> list[tuple[str, list[str], list[c.AccessChange]]]:
    """Return the process, the chunks and the deletion of each request, even if it has expired."""
    records, requests = state.access.kinds.get(_CHUNKS.name, {}), []
    for first in records:
        name, _, number = first.rpartition("/")
        if number == "0" and name.startswith(f"{environment}/"):
            names = list(takewhile(records.__contains__, (f"{name}/{n}" for n in count())))
            chunks = [_CHUNKS.decode(records[each]) for each in names]
            deletions = [*map(_CHUNKS.delete, names), _CAPTURES.delete(name)]
            requests.append((name.partition("/")[2], chunks, deletions))
    return requests


def _require_payloads(actor: Actor, name: str) -> None:
    environment, _, process = name.partition("/")
    policy.require(actor, READ_PAYLOADS, Resource(environment, process))
