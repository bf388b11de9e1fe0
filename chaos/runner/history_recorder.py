"""Record the history of a run, with one clock and numbered requests and faults.

The history is append-only and is written by a single event loop.

Invariant: every recorded request gets exactly one response record, even if its sender is cancelled.
"""

import itertools
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, TypeVar

import httpx2

from chaos.history import History
from chaos.record_base import Record
from chaos.records import Answered, ClientRequest, Closed, Invoked, Outcome

_R = TypeVar("_R", bound=Record)
ResponseParser = Callable[[httpx2.Response], dict[str, Any]]
"""Extracts the fields of `Answered` from a successful response."""

_NOTHING_SENT = (httpx2.ConnectError, httpx2.ConnectTimeout, httpx2.PoolTimeout)


class HistoryRecorder:
    """Collects the records of a run. Only the run's event loop may use it."""

    def __init__(self) -> None:
        self._began_ns = time.monotonic_ns()
        self.records: list[Record] = []
        self._operations = itertools.count(1)
        self._faults = itertools.count(1)

    def now_us(self) -> int:
        """Return the microseconds since the run started, on the history's monotonic clock."""
        return (time.monotonic_ns() - self._began_ns) // 1000

    def add(self, kind: type[_R], **fields: Any) -> _R:
        """Timestamp a new record and append it to the history."""
        record = kind(at_us=self.now_us(), wall_ms=time.time_ns() // 1_000_000, **fields)
        self.records.append(record)
        return record

    def next_fault(self) -> int:
        """Allocate the next fault number."""
        return next(self._faults)

    async def record_request(
        self,
        client: str,
        ask: ClientRequest,
        send: Callable[[], Awaitable[httpx2.Response]],
        read: ResponseParser,
    ) -> Answered:
        """Send a request, and record the request and its outcome."""
        operation = next(self._operations)
        self.add(Invoked, operation=operation, client=client, ask=ask)
        response_fields: dict[str, Any] = {"outcome": Outcome.UNKNOWN, "code": "abandoned"}
        try:
            response_fields = _outcome(await send(), read)
        except _NOTHING_SENT as error:
            response_fields = {"outcome": Outcome.REFUSED, "code": type(error).__name__}
        except httpx2.TransportError as error:
            response_fields = {"outcome": Outcome.UNKNOWN, "code": type(error).__name__}
        finally:
            answered = self.add(Answered, operation=operation, **response_fields)
        return answered

    def finish(self) -> History:
        """Append the closing record and return the complete history."""
        self.add(Closed, records=len(self.records))
        return History.from_records(self.records)


def write_history(history: History, path: Path) -> None:
    """Write a history to a file."""
    with path.open("w", encoding="utf-8") as file:
        history.write(file)


def _outcome(response: httpx2.Response, read: ResponseParser) -> dict[str, Any]:
    if response.is_success:
        return {"outcome": Outcome.OK, **read(response)}
    try:
        problem = response.json()
    except ValueError:
        problem = {}
    is_definite = isinstance(problem, dict) and problem.get("definite") is True
    code = str(problem.get("code", "")) if isinstance(problem, dict) else ""
    return {
        "outcome": Outcome.REFUSED if is_definite else Outcome.UNKNOWN,
        "code": code or f"status {response.status_code}",
    }
