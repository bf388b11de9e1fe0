"""Define the errors of the client.

They are outside `MoleculeError`, whose flags belong to a class. Here, `definite` also depends on
the earlier attempts of the request, and a newer node may return a code that this release lacks.
"""

from collections.abc import Mapping, Sequence
from typing import Any


class ClientError(Exception):
    """A failed call. Every error that the client raises is one of these."""

    code: str = "invalid_input"
    """A stable name for the cause. `molecule why CODE` explains those that nodes return."""
    retryable: bool = False
    """Whether the same call may succeed later."""
    definite: bool = True
    """Whether the call is known to have had no effect."""
    idempotency_key: str = ""
    """The key with which a submission or signal is safe to repeat."""
    execution: str = ""
    """The accepted execution, if only the wait after a submission failed."""


class ContextError(ClientError):
    """The cluster's URLs, CA certificate or token cannot be found or used."""

    code = "invalid_context"

    def __init__(self, what: str, *, why: str = "", hint: str = "", is_usage: bool = False) -> None:
        super().__init__("\n".join(filter(None, (what, why, hint))))
        self.what, self.why, self.hint, self.is_usage = what, why, hint, is_usage


class Rejected(ClientError):
    """A node returned an error. `problem` is its RFC 9457 document."""

    follows_unknown_outcome = False
    """Whether an earlier attempt of the same request may have taken effect."""

    def __init__(self, action: str, problem: Mapping[str, Any]) -> None:
        self.problem = problem
        self.code = str(problem.get("code", "internal"))
        self.retryable = bool(problem.get("retryable"))
        self.definite = bool(problem.get("definite"))
        self.idempotency_key = str(problem.get("idempotency_key", ""))
        super().__init__(f"{action}: {problem.get('detail', 'refused')} ({self.code})")


class Unreachable(ClientError):
    """No node responded. `reasons` has one line for each node."""

    code = "unreachable"
    retryable = True

    def __init__(self, action: str, reasons: Sequence[str]) -> None:
        super().__init__(f"{action}: no node is reachable ({'; '.join(reasons)})")
        self.reasons = reasons


class ConnectionLost(ClientError):
    """The connection failed during a request that is not safe to repeat."""

    code = "outcome_unknown"
    definite = False

    def __init__(self, action: str, reason: str) -> None:
        super().__init__(f"{action}: the outcome is unknown ({reason})")
        self.reason = reason


class NotServed(ClientError):
    """No reachable node serves the request's path."""

    code = "not_served"

    def __init__(self, action: str, url: str) -> None:
        super().__init__(f"{action}: {url} does not serve this request; it may need an upgrade")
        self.url = url


class InvalidResponse(ClientError):
    """Something other than a node responded, such as a proxy."""

    code = "invalid_response"

    def __init__(self, action: str, url: str, *, status: int, size_bytes: int) -> None:
        self.what = f"{action}: the response from {url} is not a Molecule API response"
        self.why = f"status {status}, {size_bytes} bytes"
        super().__init__(f"{self.what} ({self.why})")
