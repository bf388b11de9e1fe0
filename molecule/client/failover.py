"""Decide whether a request moves on to the next node, and which error ends it.

Invariant: a request that may have taken effect is sent again only if it is repeatable, and no
later error of that request is definite.
"""

import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, Generic, TypeVar

import orjson

from molecule.client.errors import (
    ClientError,
    ConnectionLost,
    InvalidResponse,
    NotServed,
    Rejected,
    Unreachable,
)
from molecule.model.codec import lossless_json

if TYPE_CHECKING:
    import httpx2

Model_co = TypeVar("Model_co", covariant=True, default=Any)
"""The declared type of a response body. Nothing validates it at run time."""

_FAILOVER_CODES: Final = frozenset(
    {"no_leader", "unavailable", "draining", "witness_node", "outcome_unknown"}
)
_NOT_SERVED: Final = "nothing is served at "
"""Prefix of the problem detail that nodes return for an unknown path."""


@dataclass(frozen=True, slots=True)
class ApiRequest(Generic[Model_co]):
    """An API request, and whether it is safe to retry after an unknown outcome."""

    action: str
    """The user's intent as shown in error messages, such as `cancel e1`."""
    method: str
    path: str
    query: Mapping[str, str] = field(default_factory=dict)
    body: Any = None
    key: str = ""
    wait_s: float = 0.0
    """Seconds added to the default response timeout."""
    is_repeatable: bool = True
    is_key_generated: bool = False
    """Whether the key was generated for this request, so that no earlier one can have used it."""
    is_download: bool = False
    """Whether a successful response is a file, whose bytes are returned instead of parsed."""
    rolls_out: bool = False
    """Whether a hub's change reaches the sites, although the response describes only the hub."""


@dataclass(frozen=True, slots=True)
class ApiResponse(Generic[Model_co]):
    """The parsed JSON body and the HTTP status of an API response."""

    value: Model_co
    status: int
    follows_unknown_outcome: bool = False
    """Whether an earlier attempt may have taken effect."""


def staleness_ms(view: Mapping[str, Any]) -> float:
    """Return the age of a response that is marked as stale, and 0 for a current one."""
    age_ms = view["stale_view"]["age_ms"] if "stale_view" in view else 0
    return float("inf" if age_ms is None else age_ms)


class Failover:
    """The attempts of one request. Its methods raise `ClientError` if no other may follow."""

    def __init__(self, call: ApiRequest) -> None:
        self._call = call
        self._is_change = call.method != "GET"
        self.command_id = uuid.uuid4().hex if self._is_change else ""
        """Lets the cluster recognize a change that it has applied through another node."""
        self._may_have_applied = False
        self._connection_errors: list[str] = []
        self._rejection: ClientError | None = None
        self._stale: list[tuple[str, ApiResponse]] = []

    def record_error(self, url: str, error: httpx2.RequestError) -> None:
        """Record an attempt that got no response."""
        import httpx2  # Commands that need no cluster import this module too.

        reason = f"{url}: {str(error) or type(error).__name__}"
        if not isinstance(error, httpx2.ConnectError | httpx2.ConnectTimeout | httpx2.PoolTimeout):
            if not self._call.is_repeatable:
                raise self._finish(ConnectionLost(self._call.action, reason)) from None
            self._may_have_applied = self._is_change
        self._connection_errors.append(reason)

    def record_response(self, url: str, response: httpx2.Response) -> ApiResponse | None:
        """Return a successful response, or None if the next node should be tried."""
        if self._call.is_download and "content-disposition" in response.headers:
            return ApiResponse(response.content, response.status_code)
        value = self._parse(url, response)
        if not response.is_error and not self._is_change and "stale_view" in value:
            self._stale.append((url, ApiResponse(value, response.status_code)))
            return None
        if not response.is_error:
            return ApiResponse(value, response.status_code, self._may_have_applied)
        if str(value.get("detail", "")).startswith(_NOT_SERVED):
            # During an upgrade, a newer node may serve the path.
            self._rejection = NotServed(self._call.action, url)
            return None
        self._rejection = Rejected(self._call.action, {"status": response.status_code, **value})
        self._rejection.follows_unknown_outcome = self._may_have_applied
        self._may_have_applied |= self._is_change and not self._rejection.definite
        is_safe = self._rejection.definite or self._call.is_repeatable
        if self._rejection.code not in _FAILOVER_CODES or not is_safe:
            raise self._finish(self._rejection)
        return None

    def least_stale_response(self) -> tuple[str, ApiResponse]:
        """Return the newest of the stale responses with its node, or raise the final error."""
        if not self._stale:
            raise self.final_error()
        return min(self._stale, key=lambda each: staleness_ms(each[1].value))

    def final_error(self) -> ClientError:
        """Return the error of a request that no node has served."""
        return self._finish(
            self._rejection or Unreachable(self._call.action, self._connection_errors)
        )

    def _parse(self, url: str, response: httpx2.Response) -> dict[str, Any]:
        try:
            value = lossless_json.loads_stored(response.content)
        except orjson.JSONDecodeError:
            value = None
        if isinstance(value, dict):
            return value
        # A proxy returns 5xx when it times out, but the request it forwarded may still succeed.
        self._may_have_applied |= self._is_change and response.is_server_error
        error = InvalidResponse(
            self._call.action, url, status=response.status_code, size_bytes=len(response.content)
        )
        error.retryable = response.is_server_error
        raise self._finish(error)

    def _finish(self, error: ClientError) -> ClientError:
        error.definite = error.definite and not self._may_have_applied
        error.idempotency_key = self._call.key or error.idempotency_key
        return error
