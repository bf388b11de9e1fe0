"""A workload client that sends each request once to a random node and records it."""

import hashlib
import json
import random
from dataclasses import dataclass
from typing import Any

import httpx2

from chaos.records import Answered, Cancel, Outcome, Read, Submit, Swap, Write
from chaos.runner.recording import Recording
from molecule.model.execution import ExecutionState

ENVIRONMENT = "chaos"
TABLE = "registers"
TIMEOUT_S = 20.0
"""The default request timeout."""


@dataclass(slots=True)
class Client:
    """A client for one task at a time. `urls` are the nodes that it may contact."""

    name: str
    http: httpx2.AsyncClient
    recording: Recording
    urls: tuple[str, ...]
    rng: random.Random

    async def submit(
        self,
        process: str,
        key: str,
        value: dict[str, Any],
        *,
        order_key: str = "",
        wait: str = "",
        timeout_s: float = TIMEOUT_S,
    ) -> Answered:
        """Send one submission to a random node."""
        body = {"process": process, "input": value, "environment": ENVIRONMENT}
        ask = Submit(
            process=process,
            idempotency_key=key,
            digest=_digest(value),
            order_key=order_key,
            about=str(value["name"]),
        )
        url = f"{self.rng.choice(self.urls)}/api/v1/executions"
        return await self.recording.ask(
            self.name,
            ask,
            lambda: self.http.post(
                url,
                json=body,
                headers={"idempotency-key": key},
                params={"wait": wait} if wait else {},
                timeout=timeout_s,
            ),
            _submitted,
        )

    async def cancel(self, execution: str) -> Answered:
        """Send one cancellation to a random node."""
        url = f"{self.rng.choice(self.urls)}/api/v1/executions/{execution}/cancel"
        return await self.recording.ask(
            self.name, Cancel(execution=execution), lambda: self.http.post(url, json={}), _state
        )

    async def read(self, name: str) -> Answered:
        """Read the current value of a register."""
        return await self.recording.ask(
            self.name,
            Read(register_name=name),
            lambda: self._row_now(name),
            lambda response: {"value": response.json().get("value")},
        )

    async def _row_now(self, name: str) -> httpx2.Response:
        response = await self.http.get(self._row(name), params={"fresh": "true"})
        if response.status_code == httpx2.codes.NOT_FOUND:
            # A missing row is a valid register value, not a failure.
            return httpx2.Response(200, json={"value": None})
        return response

    async def write(self, name: str, value: Any) -> Answered:
        """Set a register."""
        return await self.recording.ask(
            self.name,
            Write(register_name=name, value=value),
            lambda: self.http.put(self._row(name), json={"value": value}),
            lambda _: {},
        )

    async def swap(self, name: str, expected: Any, value: Any) -> Answered:
        """Compare and swap a register. An `expected` of None means that no row exists."""
        condition = {"if": "absent"} if expected is None else {"if": "equals", "equals": expected}
        return await self.recording.ask(
            self.name,
            Swap(register_name=name, expected=expected, value=value),
            lambda: self._swapped(name, {"value": value, **condition}),
            lambda response: {"matched": response.json()["matched"]},
        )

    async def _swapped(self, name: str, body: dict[str, Any]) -> httpx2.Response:
        response = await self.http.put(self._row(name), json=body)
        if response.is_success:
            return httpx2.Response(200, json={"matched": True})
        if response.status_code == httpx2.codes.CONFLICT and _is_condition(response):
            return httpx2.Response(200, json={"matched": False})
        return response

    def _row(self, name: str) -> str:
        return f"{self.rng.choice(self.urls)}/api/v1/tables/{ENVIRONMENT}/{TABLE}/{name}"


def happened(answered: Answered) -> bool:
    """Return whether the client received a successful response."""
    return answered.outcome is Outcome.OK


def _digest(value: Any) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()


def _submitted(response: httpx2.Response) -> dict[str, Any]:
    told = response.json()
    documents = told.get("documents", ())
    return {
        "execution": told["execution"],
        "state": ExecutionState(told["state"]),
        "digest": _digest(documents[0]["value"]) if len(documents) == 1 else "",
    }


def _state(response: httpx2.Response) -> dict[str, Any]:
    return {"state": ExecutionState(response.json()["state"])}


def _is_condition(response: httpx2.Response) -> bool:
    return bool(response.json().get("code") == "conflict")
