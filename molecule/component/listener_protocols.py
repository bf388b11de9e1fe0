"""Protocols for triggers that validate their input or listen for HTTP requests."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Protocol, runtime_checkable

from molecule.expression.names import Names
from molecule.model.document import Document

CHECKED_AUTHS: Final = frozenset({"hmac", "basic"})
"""Authentication methods that a worker verifies, because it has the secret key. The node process
verifies all others.
"""


@dataclass(frozen=True, slots=True)
class ListenerSettings:
    """The HTTP endpoint that every gateway serves for a process. Mirrors protobuf's `Listener`."""

    method: str
    path: str
    reply: str
    auth: str
    timeout_ms: int
    body_bytes_max: int
    checked: bool
    """True if a worker must check each request before it is accepted."""
    rate_per_ms: int = 0
    rate_limit: int = 0
    """Requests allowed per `rate_per_ms` at each gateway; 0 means unlimited."""
    rate_each: int = 0
    """Requests allowed per `rate_per_ms` from one client address; 0 means unlimited."""
    body: str = ""
    """`raw` or `both` if the process gets the bytes of the body; empty if it is only parsed."""


@dataclass(frozen=True, slots=True)
class RawRequest:
    """An HTTP request, with lowercase header names and the raw body."""

    headers: Mapping[str, str]
    body: bytes
    public_url: str = ""
    """The URL at which callers reach `/in/ENVIRONMENT`, if a reverse proxy changes it."""


@runtime_checkable
class AdmittingTrigger(Protocol):
    """A trigger that validates each input before it is accepted."""

    def admit(self, document: Document, names: Names) -> str:
        """Validate the input and return its idempotency key, or "" if it has none.

        Raises `StepError` (data) to reject the input.
        """
        ...


@runtime_checkable
class ListeningTrigger(AdmittingTrigger, Protocol):
    """A trigger without a task of its own: every node's gateway accepts requests for it."""

    listening: ListenerSettings

    def check_caller(self, request: RawRequest, keys: Sequence[bytes], *, now_ms: int) -> None:
        """Authenticate a request that uses one of `CHECKED_AUTHS`. Raises `Unauthenticated`.

        `keys` are the keys of the trigger's connection, newest first.
        """
        ...
