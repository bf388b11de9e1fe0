"""Send a workload's HTTP request and record it in the history with its outcome."""

from collections.abc import Awaitable, Callable
from typing import Any

import httpx2

from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.history.records import Answered, ClientRequest, Outcome

ResponseParser = Callable[[httpx2.Response], dict[str, Any]]
"""Extracts the fields of `Answered` from a successful response."""

_NOTHING_SENT = (httpx2.ConnectError, httpx2.ConnectTimeout, httpx2.PoolTimeout)


async def record_request(
    recorder: HistoryRecorder,
    client: str,
    ask: ClientRequest,
    send: Callable[[], Awaitable[httpx2.Response]],
    read: ResponseParser,
) -> Answered:
    """Send a request, and record the request and its outcome."""

    async def perform() -> dict[str, Any]:
        try:
            return _outcome(await send(), read)
        except _NOTHING_SENT as error:
            return {"outcome": Outcome.REFUSED, "code": type(error).__name__}
        except httpx2.TransportError as error:
            return {"outcome": Outcome.UNKNOWN, "code": type(error).__name__}

    return await recorder.record_operation(client, ask, perform)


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
