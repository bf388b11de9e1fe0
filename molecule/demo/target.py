"""The demo's mock airline service: a separate process that never deduplicates requests.

It ignores idempotency keys, performs every request it receives, and logs each one to its own file
before responding. Responses are delayed so that a crash can occur between an effect and its
response.
"""

import argparse
import asyncio
import json
import os
import signal
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any, Final

from aiohttp import web

ANSWER_DELAY_S: Final = 0.020
_PARENT_POLL_S: Final = 1.0
_KEY_HEADER: Final = "Idempotency-Key"


class Ledger:
    """An append-only log of requests, with an in-memory index of the notified flights."""

    def __init__(self, file: Path) -> None:
        self._descriptor = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
        self._notified: set[tuple[str, str]] = set()

    def record_notification(self, key: str, flight: str, at: str) -> None:
        """Record a notification about a late flight."""
        self._notified.add((flight, at))
        self._append({"kind": "told", "key": key, "flight": flight, "at": at})

    def record_query(self, flight: str, at: str) -> bool:
        """Record a query, and return whether a notification for this flight was received."""
        was_notified = (flight, at) in self._notified
        self._append({"kind": "asked", "flight": flight, "at": at, "known": was_notified})
        return was_notified

    def _append(self, line: dict[str, Any]) -> None:
        os.write(self._descriptor, json.dumps(line).encode() + b"\n")


def application(ledger: Ledger, *, delay_s: float = ANSWER_DELAY_S) -> web.Application:
    """Build the web application.

    `POST /late` records a flight. `GET /late/FLIGHT/AT` returns 200 if it was recorded, else 404.
    """

    async def notify(request: web.Request) -> web.Response:
        late = await request.json()
        ledger.record_notification(request.headers.get(_KEY_HEADER, ""), late["flight"], late["at"])
        await asyncio.sleep(delay_s)
        return web.json_response({"noted": True}, status=201)

    async def query(request: web.Request) -> web.Response:
        was_notified = ledger.record_query(request.match_info["flight"], request.match_info["at"])
        await asyncio.sleep(delay_s)
        return web.json_response({"known": was_notified}, status=200 if was_notified else 404)

    async def alive(_request: web.Request) -> web.Response:
        return web.json_response({"alive": True})

    app = web.Application()
    app.add_routes(
        [web.post("/late", notify), web.get("/late/{flight}/{at}", query), web.get("/", alive)]
    )
    return app


async def _exit_with_parent(_app: web.Application) -> AsyncIterator[None]:
    """Exit when the parent does, because a killed demo run cannot stop this process."""
    async with asyncio.TaskGroup() as group:
        watching = group.create_task(_watch_parent(os.getppid()))
        yield
        watching.cancel()


async def _watch_parent(parent: int) -> None:
    while os.getppid() == parent:  # noqa: ASYNC110 - no event reports the parent's exit
        await asyncio.sleep(_PARENT_POLL_S)
    os.kill(os.getpid(), signal.SIGTERM)


def main() -> None:
    """Serve until killed or until the parent process exits."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, required=True)
    parser.add_argument("--file", type=Path, required=True)
    arguments = parser.parse_args()
    app = application(Ledger(arguments.file))
    app.cleanup_ctx.append(_exit_with_parent)
    web.run_app(app, host="127.0.0.1", port=arguments.port, print=None, access_log=None)


if __name__ == "__main__":
    main()
