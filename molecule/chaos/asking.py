"""Query the cluster under test over HTTPS, and submit the workload to it.

Invariant: no response raises an exception, whether it comes from a node or from something else at
that address. A body that is not a JSON object counts as no response.
"""

import asyncio
import secrets
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any, Final

import httpx2

from molecule.chaos.history import Recording
from molecule.chaos.records import Answered, Invoked, Outcome
from molecule.cli.context import Context
from molecule.model.execution import ExecutionState

_ASK_S: Final = 5.0
_SUBMIT_S: Final = 2.0
"""Submission timeout. When it expires, the client does not know the outcome."""

_NOTHING_SENT: Final = (httpx2.ConnectError, httpx2.ConnectTimeout, httpx2.PoolTimeout)


@dataclass(frozen=True, slots=True)
class Work:
    """The process, environment and input that the clients submit."""

    process: str
    environment: str
    value: Any = None


@dataclass(frozen=True, slots=True)
class Told:
    """The state of an execution according to one node; None if the node does not know it."""

    state: ExecutionState | None
    reason: str = ""


@dataclass(slots=True)
class Site:
    """An HTTPS client for all addresses of the cluster under test."""

    urls: tuple[str, ...]
    http: httpx2.AsyncClient

    async def get(self, url: str, path: str, **query: str) -> dict[str, Any] | None:
        """Return the JSON object from a successful GET request, or None on any failure."""
        try:
            answer = await self.http.get(f"{url}{path}", params=query)
        except httpx2.RequestError:
            return None
        return told(answer) if answer.is_success else None

    async def first(self, path: str, **query: str) -> dict[str, Any] | None:
        """Send a GET request to each address in turn and return the first valid response."""
        for url in self.urls:
            found = await self.get(url, path, **query)
            if found is not None:
                return found
        return None

    async def status(self) -> dict[str, Any] | None:
        """Return the current cluster status from a node that can reach the leader."""
        return await self.first("/api/v1/cluster", fresh="true")

    async def nodes(self) -> dict[str, dict[str, Any]]:
        """Return the current status of each node by ID; empty if no address responds."""
        status = await self.status() or {}
        rows = status.get("nodes")
        if not isinstance(rows, list):
            return {}
        return {str(row["id"]): row for row in rows if isinstance(row, dict) and "id" in row}

    async def ending(self, url: str, execution: str) -> Told | None:
        """Return the state of an execution at one address, or None without a valid response."""
        try:
            answer = await self.http.get(f"{url}/api/v1/executions/{execution}")
        except httpx2.RequestError:
            return None
        found = told(answer) or {}
        if answer.status_code == httpx2.codes.NOT_FOUND and found.get("code") == "not_found":
            return Told(None)
        state = state_of(found) if answer.is_success else None
        return None if state is None else Told(state, str(found.get("reason", "")))

    async def leader_heard(self, url: str) -> str | None:
        """Return the leader according to the node at `url`.

        The result is empty if that node knows of no leader, and None if no node responds.
        """
        try:
            found = told(await self.http.get(f"{url}/readyz")) or {}
        except httpx2.RequestError:
            return None
        # A gateway that cannot reach its node process reports neither a node nor a leader.
        return str(found.get("leader", "")) if found.get("node") else None

    async def is_ready(self, url: str) -> bool:
        """Return whether the node accepts work, or is healthy but drained by an operator."""
        try:
            answer = await self.http.get(f"{url}/readyz")
        except httpx2.RequestError:
            return False
        found = told(answer)
        return found is not None and (answer.is_success or found.get("draining") is True)


def client(context: Context) -> httpx2.AsyncClient:
    """Create an HTTP client that trusts the context's CA and sends its API token."""
    token = context.token()
    return httpx2.AsyncClient(
        verify=context.trust(),
        timeout=_ASK_S,
        trust_env=False,
        headers={"authorization": f"Bearer {token}"} if token else {},
    )


def told(answer: httpx2.Response) -> dict[str, Any] | None:
    """Return the JSON object in a response body, or None if there is none."""
    try:
        value = answer.json()
    except (ValueError, RecursionError):
        return None
    return value if isinstance(value, dict) else None


async def submit(
    site: Site, recording: Recording, work: Work, *, client: str, url: str, key: str
) -> Answered:
    """Send one submission to `url`, and record the request and its outcome."""
    operation = recording.next_operation()
    recording.add(Invoked, operation=operation, client=client, url=url, idempotency_key=key)

    async def send() -> httpx2.Response:
        return await site.http.post(
            f"{url}/api/v1/executions",
            json={"process": work.process, "environment": work.environment, "input": work.value},
            headers={"idempotency-key": key},
            timeout=_SUBMIT_S,
        )

    facts: dict[str, Any] = {"outcome": Outcome.UNKNOWN, "code": "abandoned"}
    try:
        facts = await outcome(send)
    finally:
        # Record the outcome on cancellation too: a request without a response is unknown.
        answered = recording.add(Answered, operation=operation, **facts)
    return answered


async def outcome(send: Callable[[], Awaitable[httpx2.Response]]) -> dict[str, Any]:
    """Send a submission and return its outcome as fields of `Answered`."""
    try:
        answer = await send()
    except _NOTHING_SENT as error:
        return {"outcome": Outcome.REFUSED, "code": type(error).__name__}
    except httpx2.RequestError as error:
        return {"outcome": Outcome.UNKNOWN, "code": type(error).__name__}
    found = told(answer)
    if found is None:
        return {"outcome": Outcome.UNKNOWN, "code": "not an answer of Molecule"}
    if answer.is_success:
        execution = found.get("execution")
        if not isinstance(execution, str) or not execution or state_of(found) is None:
            return {"outcome": Outcome.UNKNOWN, "code": "not an answer of Molecule"}
        return {"outcome": Outcome.OK, "execution": execution}
    code = str(found.get("code") or f"status {answer.status_code}")
    is_definite = found.get("definite") is True
    return {"outcome": Outcome.REFUSED if is_definite else Outcome.UNKNOWN, "code": code}


def state_of(found: dict[str, Any]) -> ExecutionState | None:
    """Return the execution state in a response body, or None if it has no valid state."""
    try:
        return ExecutionState(str(found.get("state")))
    except ValueError:
        return None


@dataclass(slots=True)
class Clients:
    """Concurrent clients that submit work until stopped, retrying with the same key."""

    site: Site
    recording: Recording
    work: Work
    stopping: asyncio.Event
    count: int = 3
    pause_s: float = 0.2
    tries_max: int = 8
    _run: str = field(default_factory=lambda: secrets.token_hex(6))

    async def work_on(self) -> None:
        """Run all clients until `stopping` is set."""
        async with asyncio.TaskGroup() as group:
            for number in range(1, self.count + 1):
                group.create_task(self._client(number))

    async def _client(self, number: int) -> None:
        made = 0
        while not self.stopping.is_set():
            made += 1
            key = f"chaos-{self._run}-{number}-{made}"
            for attempt in range(self.tries_max):
                # Rotate through the addresses, so that one failed node does not block a client.
                url = self.site.urls[(number + made + attempt) % len(self.site.urls)]
                answered = await submit(
                    self.site, self.recording, self.work, client=f"c{number}", url=url, key=key
                )
                await self._pause()
                if answered.outcome is Outcome.OK or self.stopping.is_set():
                    break

    async def _pause(self) -> None:
        try:
            async with asyncio.timeout(self.pause_s):
                await self.stopping.wait()
        except TimeoutError:
            return
