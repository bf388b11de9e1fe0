"""Protocols for triggers that validate their input or listen for HTTP requests."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Protocol, runtime_checkable

from molecule.component.http.http_response import Answer
from molecule.expression.names import Names
from molecule.model.document import Document

CHECKED_AUTHS: Final = frozenset({"hmac", "basic", "shared_token"})
"""Authentication methods that a worker verifies, because it has the secret key. The node process
verifies all others.
"""
IDENTIFYING_AUTHS: Final = frozenset({"token", "oidc", "mtls"})
"""Authentication methods that identify a caller, who then needs the permission to submit."""

HEADER_LENGTH_MAX: Final = 512
HEADER_NAME: Final = re.compile(r"[a-z0-9!#$%&'*+.^_`|~-]+")
RESERVED_HEADERS: Final = frozenset(
    {
        *("connection", "content-length", "date", "keep-alive", "proxy-authenticate", "server"),
        *("te", "trailer", "transfer-encoding", "upgrade", "idempotency-key"),
        *("molecule-execution", "molecule-request"),
    }
)
"""The response headers that only the gateway may set."""


def is_valid_response_header(name: str, value: str) -> bool:
    """Return whether a `respond` step may set this header, whose name is in lower case."""
    return (
        HEADER_NAME.fullmatch(name) is not None
        and name not in RESERVED_HEADERS
        and value.isascii()
        and value.isprintable()
        and max(len(name), len(value)) <= HEADER_LENGTH_MAX
    )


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
    via_hub: bool = False
    """True if callers may also reach this site's listener through the hub."""
    cors: tuple[str, ...] = ()
    """The origins whose pages may call the listener, or `*`."""
    slash_parameters: tuple[str, ...] = ()
    """The path parameters that may contain a slash."""
    token_in: str = ""
    """Where a request has the shared token, which the gateway masks."""


@dataclass(frozen=True, slots=True)
class RawRequest:
    """An HTTP request, with lowercase header names and the raw body."""

    headers: Mapping[str, str]
    body: bytes
    public_url: str = ""
    """The URL at which callers reach `/in/ENVIRONMENT`, if a reverse proxy changes it."""


@dataclass(frozen=True, slots=True)
class ProcessBodies:
    """What a process's steps reveal about the bodies of its listener."""

    responses: tuple[tuple[int | None, str], ...] = ()
    """The status and media type of each `respond` step. A computed one is None or empty."""
    request_format: str = ""
    """The format in which the first step parses the request, if it does."""


class ListenerApi(Protocol):
    """The parameters, body and responses that a listener declares."""

    declares_request: bool
    declares_responses: bool

    def read_request(self, document: Document) -> Document:
        """Return a request with its declared types. Raises `StepError` with `in` and `field`."""
        ...

    def respond(
        self, outcome: Answer | Sequence[Any], *, has_dead_letters: bool = False
    ) -> tuple[Answer, str]:
        """Return the response for a `respond` step's answer, or for an execution's result.

        If the outcome is not as declared, the response is a 502, and the string is the reason.
        Unlike the response, the reason may quote a document's value.
        """
        ...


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
