"""A workload client that sends each request once to a random node and records it."""

import hashlib
import json
import random
from dataclasses import dataclass
from typing import Any

import httpx2

from chaos.runner.requests import record_request
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.history.records import (
    Answered,
    Cancel,
    Outcome,
    Read,
    Repair,
    Submit,
    Swap,
    Write,
)
from molecule.model.runtime.execution_states import ExecutionState

ENVIRONMENT = "chaos"
TABLE = "registers"
TIMEOUT_S = 20.0
"""The default request timeout."""
_REPAIR_TIMEOUT_S = 3.0
"""Shorter than most faults, so that a command is repeated while its outcome is unknown."""


@dataclass(slots=True)
class Client:
    """A client for one task at a time. `urls` are the nodes that it may contact."""

    name: str
    http: httpx2.AsyncClient
    recorder: HistoryRecorder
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
        return await record_request(
            self.recorder,
            self.name,
            ask,
            lambda: self.http.post(
                url,
                json=body,
                headers={"idempotency-key": key},
                params={"wait": wait} if wait else {},
                timeout=timeout_s,
            ),
            _submission_fields,
        )

    async def cancel(self, execution: str) -> Answered:
        """Send one cancellation to a random node."""
        url = f"{self.rng.choice(self.urls)}/api/v1/executions/{execution}/cancel"
        return await record_request(
            self.recorder,
            self.name,
            Cancel(execution=execution),
            lambda: self.http.post(url, json={}),
            _state_fields,
        )

    async def repair(self, ask: Repair) -> Answered:
        """Send one repair command to a random node, without consent to any risk."""
        body: dict[str, Any] = {}
        match ask.command:
            case "retry" | "resume":
                path, result = f"executions/{ask.subject}/{ask.command}", "execution"
            case "redrive":
                path, result = f"deadletters/{ask.subject}/redrive", "redriven_as"
            case "repair":
                path, result = "bulk-actions", ""
                body = {"action": "repair", "filter": {"process": ask.subject}}
        url = f"{self.rng.choice(self.urls)}/api/v1/{path}"
        return await record_request(
            self.recorder,
            self.name,
            ask,
            lambda: self.http.post(url, json=body, timeout=_REPAIR_TIMEOUT_S),
            lambda response: {"execution": response.json().get(result) or ""},
        )

    async def read(self, name: str) -> Answered:
        """Read the current value of a register."""
        return await record_request(
            self.recorder,
            self.name,
            Read(register_name=name),
            lambda: self._get_fresh_row(name),
            lambda response: {"value": response.json().get("value")},
        )

    async def _get_fresh_row(self, name: str) -> httpx2.Response:
        response = await self.http.get(self._row_url(name), params={"fresh": "true"})
        if response.status_code == httpx2.codes.NOT_FOUND:
            # A missing row is a valid register value, not a failure.
            return httpx2.Response(200, json={"value": None})
        return response

    async def write(self, name: str, value: Any) -> Answered:
        """Set a register."""
        return await record_request(
            self.recorder,
            self.name,
            Write(register_name=name, value=value),
            lambda: self.http.put(self._row_url(name), json={"value": value}),
            lambda _: {},
        )

    async def swap(self, name: str, expected: Any, value: Any) -> Answered:
        """Compare and swap a register. An `expected` of None means that no row exists."""
        condition = {"if": "absent"} if expected is None else {"if": "equals", "equals": expected}
        return await record_request(
            self.recorder,
            self.name,
            Swap(register_name=name, expected=expected, value=value),
            lambda: self._put_conditional(name, {"value": value, **condition}),
            lambda response: {"matched": response.json()["matched"]},
        )

    async def _put_conditional(self, name: str, body: dict[str, Any]) -> httpx2.Response:
        response = await self.http.put(self._row_url(name), json=body)
        if response.is_success:
            return httpx2.Response(200, json={"matched": True})
        if response.status_code == httpx2.codes.CONFLICT and _is_condition_failure(response):
            return httpx2.Response(200, json={"matched": False})
        return response

    def _row_url(self, name: str) -> str:
        return f"{self.rng.choice(self.urls)}/api/v1/tables/{ENVIRONMENT}/{TABLE}/{name}"


def succeeded(answered: Answered) -> bool:
    """Return whether the client received a successful response."""
    return answered.outcome is Outcome.OK


def _digest(value: Any) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()


def _submission_fields(response: httpx2.Response) -> dict[str, Any]:
    body = response.json()
    documents = body.get("documents", ())
    return {
        "execution": body["execution"],
        "state": ExecutionState(body["state"]),
        "digest": _digest(documents[0]["value"]) if len(documents) == 1 else "",
    }


def _state_fields(response: httpx2.Response) -> dict[str, Any]:
    return {"state": ExecutionState(response.json()["state"])}


def _is_condition_failure(response: httpx2.Response) -> bool:
    return bool(response.json().get("code") == "conflict")
