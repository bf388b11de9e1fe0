"""Dry-run a deployed version against real systems, listing the effects that it would have.

A dry run is an offline test run whose reads are real.

Invariant: only a request with a `pure` effect ever gets a real client, regardless of failures,
retries or mocked responses. No command is sent to the cluster, so no key, claim, approval or other
execution is affected.
"""

import asyncio
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

import orjson

from molecule.component.contract import CallContext, Reply
from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition.definition import OutputMode, StepNode
from molecule.engine import failures
from molecule.engine.failures import Failure
from molecule.engine.instructions import PerformRequest
from molecule.model import payload
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import (
    CredentialUnavailable,
    InvalidInput,
    LimitExceeded,
    MoleculeError,
    StepError,
    Unavailable,
)
from molecule.model.execution import ExecutionState
from molecule.rehearsal import cases, expectation
from molecule.rehearsal.execution import Endless, Rehearsal, Seen
from molecule.rehearsal.keys import Keys
from molecule.rehearsal.outside import Outside, Unanswered, advice, readable
from molecule.rehearsal.people import People
from molecule.rehearsal.world import NAME, World
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker import components, speaker
from molecule.worker.kernel import Fenced
from molecule.worker.packages import Opened
from molecule.worker.runner import Services

_PAUSE_MS_MAX: Final = 1_000
"""The longest real delay between two tries of a failed request; all other time is simulated."""


class Captured(Outside):
    """The target systems of a dry run, which performs reads for real and mocks everything else."""

    def __init__(self, answers: Mapping[str, Any], opened: Opened, services: Services) -> None:
        super().__init__(answers)
        self._opened = opened
        self._services = services
        self._has_failed = False
        self.assumed: dict[str, None] = {}
        """The steps that continued with a default response because none was provided."""

    def has_answers(self, step: StepNode) -> bool:
        """Return True if the step is mocked, which `dispatch` always is so that nothing starts."""
        return step.type == "dispatch" or super().has_answers(step)

    async def wait_for(self, ms: int) -> None:
        """Sleep briefly after a failed request, so that the target is not retried immediately."""
        if self._has_failed:
            self._has_failed = False
            await asyncio.sleep(min(ms, _PAUSE_MS_MAX) / 1_000)

    async def perform(self, item: PerformRequest, call: CallContext) -> Reply | Failure:
        """Return the real reply for an unmocked read, and a mocked reply for anything else."""
        step = item.step
        if step.effect is not Effect.PURE or self.has_answers(step):
            return await super().perform(item, call)
        if self._opened.gate(step.connection).is_gated or step.guard.is_gated:
            whose = "its guard" if step.guard.is_gated else step.connection
            what = (
                f"{whose} has a circuit breaker, rate limit or `at_once`, which a dry run "
                "cannot use"
            )
            raise Unanswered(advice(item, what))
        if self._services.steered.get(f"{self._opened.process.environment.name}/{step.connection}"):
            raise Unanswered(advice(item, f"an operator has paused all calls to {step.connection}"))
        found = await self._ask(item)
        self._has_failed = isinstance(found, Failure)
        redactor = self._opened.credentials.redactor
        return redactor.failure(found) if isinstance(found, Failure) else found

    async def _ask(self, item: PerformRequest) -> Reply | Failure:
        """Send the request the way a worker does for an execution, so that errors are the same."""
        try:
            client = await self._opened.client_of(item.step)
        except StepError as error:
            return failures.of_error(error).at(item.step.path)
        except CredentialUnavailable as error:
            return Failure(ErrorClass.TRANSIENT_DEFINITE, error.code, error.message, item.step.path)
        except MoleculeError as error:
            return Failure(ErrorClass.PERMANENT, error.code, error.message, item.step.path)
        except Exception as error:  # noqa: BLE001 - the boundary to foreign code
            message = f"cannot open the connection {item.step.connection}: {error}"
            return Failure(ErrorClass.TRANSIENT_DEFINITE, "open", message, item.step.path)
        timeout_s = item.timeout_ms / 1_000
        deadline = asyncio.get_running_loop().time() + timeout_s
        check = self._services.lease.check
        call = CallContext(item.effect_key, timeout_s, deadline, check, item.retry)
        return await components.perform(item, client, call)

    def _unanswered(self, item: PerformRequest) -> Any:
        step = item.step
        if step.output.mode is not OutputMode.KEEP:
            self.assumed.setdefault(step.path)
        return {"status": 200, "body": {}} if step.type.startswith("http.") else {}


async def run(order: w.DryRun, services: Services, registry: Registry) -> w.WorkerReply:
    """Perform a dry run; the reply's `dry_run` field holds the JSON report.

    Raises `InvalidInput` if required input is missing, and `Unavailable` if the lease is lost.
    """
    with services.packages.using(order.version, order.environment) as opened:
        process, limits = opened.process, services.limits
        case, findings = cases.read_run(order.given, process.definition, registry, limits)
        if findings:
            raise InvalidInput("; ".join(f"{each.where} {each.what}" for each in findings))
        at_ms = case.at_ms if "at" in orjson.loads(order.given) else order.at_ms
        documents = tuple(each.value for each in payload.decode_documents(order.input))
        case = replace(case, documents=documents, at_ms=at_ms)
        outside = Captured(case.answers, opened, services)
        people = People(case.answers, {}, outside.heard, agree=True)
        rows = _Rows(order.environment, services)
        keys = Keys(NAME, order.environment, at_ms=at_ms, read_row=rows.read)
        world = World(outside, people, keys, services.processing)
        try:
            seen = await Rehearsal(process, case, limits, world=world).run()
        except (Unanswered, Endless, StepError) as error:
            raise InvalidInput(f"the dry run cannot continue: {error}") from None
        except Fenced:
            raise Unavailable("the worker has lost its lease") from None
        redactor = opened.credentials.redactor
        letters = tuple(redactor.failed(seen.dead_letters))
        seen = replace(seen, dead_letters=letters, steps=tuple(redactor.notes(seen.steps)))
        steps = cases.steps_of(process.definition)
        assumed = [cases.name_of(path, steps) for path in (*outside.assumed, *people.agreed)]
        told = {"at_ms": at_ms, **_told(seen, steps), "assumed": assumed}
    content = orjson.dumps(told, option=orjson.OPT_NON_STR_KEYS)
    if len(content) > limits.volatile_bytes_max:
        limit = "volatile_bytes_max"
        raise LimitExceeded(limit=limit, allowed=limits.volatile_bytes_max, asked=len(content))
    return w.WorkerReply(dry_run=content, volatile=_ended(seen, limits))


class _Rows:
    """Reads rows from the cluster's real key tables."""

    def __init__(self, environment: str, services: Services) -> None:
        self._environment = environment
        self._calls = services.calls

    async def read(self, table: str, by: str, key: str) -> Mapping[str, Any] | None:
        """Return the row with this key, or None."""
        asked = w.RowGet(environment=self._environment, table=table, by=by, key=key)
        answer = await self._calls.call(w.FromWorker(row_get=asked))
        if not answer.done:
            raise MoleculeError(f"table {table} cannot be read at the moment: {answer.message}")
        row: Mapping[str, Any] | None = orjson.loads(answer.content) if answer.content else None
        return row


def _told(seen: Seen, steps: Mapping[str, StepNode]) -> dict[str, Any]:
    failure = seen.failure
    error = None
    if failure is not None:
        step = cases.name_of(failure.step, steps)
        error = {"code": failure.code, "message": failure.message, "step": step}
    return {
        "state": seen.state,
        "reason": seen.reason,
        "error": error,
        "effects": [
            {**told, "effect": steps[left.step].effect.value}
            for left, told in zip(
                seen.effects, expectation.effects(seen.effects, steps), strict=True
            )
        ],
        "documents": [readable(value) for value in seen.documents],
        "dead_letters": expectation.dead_letters(seen.dead_letters, steps),
        "answer": expectation.answer(seen.answer),
    }


def _ended(seen: Seen, limits: Limits) -> w.VolatileSaid:
    """Return the history record; a waiting run counts as completed, since it never resumes."""
    failure = seen.failure
    has_failed = seen.state not in (ExecutionState.COMPLETED, ExecutionState.WAITING)
    return w.VolatileSaid(
        state=(ExecutionState.FAILED if has_failed else ExecutionState.COMPLETED).value,
        error_code=failure.code if failure else "",
        error=failure.message if failure else "",
        step=failure.step if failure else "",
        steps=speaker.step_records(seen.steps[: limits.volatile_steps_told_max], limits),
    )
