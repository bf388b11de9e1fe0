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
from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import StepNode
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.codec import lossless_json, payload
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import (
    CredentialUnavailable,
    InvalidInput,
    LimitExceeded,
    MoleculeError,
    StepError,
    Unavailable,
)
from molecule.model.runtime.execution_states import ExecutionState
from molecule.rehearsal import case_files, expectation
from molecule.rehearsal.in_memory_cluster import InMemoryCluster
from molecule.rehearsal.mock_approvers import MockApprovers
from molecule.rehearsal.mock_targets import (
    MissingAnswer,
    MockTargets,
    missing_answer_message,
    readable,
)
from molecule.rehearsal.simulated_execution import EndlessExecution, RunResult, SimulatedExecution
from molecule.rehearsal.simulation_dependencies import EXECUTION_ID, Surroundings
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services
from molecule.worker.node_client import assignment_client
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.security.redaction import Redactor
from molecule.worker.steps import component_calls
from molecule.worker.steps.long_lists import LongLists

_PAUSE_MS_MAX: Final = 1_000
"""The longest real delay between two tries of a failed request; all other time is simulated."""


class DryRunTargets(MockTargets):
    """The target systems of a dry run, which performs reads for real and mocks everything else."""

    def __init__(
        self, answers: Mapping[str, Any], opened: OpenedProcess, services: Services
    ) -> None:
        super().__init__(answers)
        self._opened = opened
        self._services = services
        self._has_failed = False
        self.assumed: dict[str, None] = {}
        """The steps that continued with a default response because none was provided."""
        self.quoted: dict[str, str] = {}
        """The secrets that real responses contained, with their names."""

    def has_answers(self, step: StepNode) -> bool:
        """Return True if the step is mocked.

        `dispatch` always is, so that it starts no execution.
        """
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
            reason = (
                f"{whose} has a circuit breaker, rate limit or `concurrency`, which a dry run "
                "cannot use"
            )
            raise MissingAnswer(missing_answer_message(item, reason))
        if self._services.overrides.get(
            f"{self._opened.process.environment.name}/{step.connection}"
        ):
            raise MissingAnswer(
                missing_answer_message(
                    item, f"an operator has paused all calls to {step.connection}"
                )
            )
        result = await self._send_real(item)
        self._has_failed = isinstance(result, Failure)
        if isinstance(result, Failure):
            return self._opened.redact_failure(step, result)
        result, quoted = await self._opened.inspect_reply(step, result)
        self.quoted |= quoted
        return result

    async def _send_real(self, item: PerformRequest) -> Reply | Failure:
        timeout_s = item.timeout_ms / 1_000
        deadline = asyncio.get_running_loop().time() + timeout_s
        check = self._services.lease.check
        call = CallContext(item.effect_key, timeout_s, deadline, check, item.retry, is_pure=True)
        return await send_read(self._opened, item, call)

    def _unanswered(self, item: PerformRequest) -> Any:
        step = item.step
        if step.output.is_used:
            self.assumed.setdefault(step.path)
        is_http = step.spec.over_http or step.type.startswith("http.")
        return {"status": 200, "body": {}} if is_http else {}


async def send_read(
    opened: OpenedProcess, item: PerformRequest, call: CallContext, rows: Rows | None = None
) -> Reply | Failure:
    """Send a request the way a worker does for an execution, so that errors are the same."""
    try:
        client = await opened.client_of(item.step)
    except StepError as error:
        return failures.from_error(error).at(item.step.path)
    except CredentialUnavailable as error:
        return Failure(ErrorClass.TRANSIENT_DEFINITE, error.code, error.message, item.step.path)
    except MoleculeError as error:
        return Failure(ErrorClass.PERMANENT, error.code, error.message, item.step.path)
    except Exception as error:  # noqa: BLE001 - third-party code may raise anything
        message = f"cannot open the connection {item.step.connection}: {error}"
        return Failure(ErrorClass.TRANSIENT_DEFINITE, "open", message, item.step.path)
    return await component_calls.perform(item, client, call, rows)


async def run(order: w.DryRun, services: Services, registry: Registry) -> w.WorkerReply:
    """Perform a dry run; the reply's `dry_run` field holds the JSON report.

    Raises `InvalidInput` if required input is missing, and `Unavailable` if the lease is lost.
    """
    with services.packages.using(order.version, order.environment) as opened:
        process, limits = opened.process, services.limits
        case, findings = case_files.read_run(order.given, process.definition, registry, limits)
        if findings:
            raise InvalidInput("; ".join(f"{each.where} {each.what}" for each in findings))
        at_ms = case.at_ms if "at" in orjson.loads(order.given) else order.at_ms
        documents = tuple(each.value for each in payload.decode_documents(order.input))
        case = replace(case, documents=documents, at_ms=at_ms)
        targets = DryRunTargets(case.answers, opened, services)
        approvers = MockApprovers(case.answers, {}, targets.responses, agree=True)
        rows = ClusterRows(order.environment, services)
        keys = InMemoryCluster(EXECUTION_ID, order.environment, at_ms=at_ms, read_row=rows.read)
        world = Surroundings(targets, approvers, keys, services.step_executor, LongLists)
        execution = SimulatedExecution(
            process, case, limits, world=world, batch_rows=limits.batch_rows
        )
        try:
            result = await execution.run()
        except (MissingAnswer, EndlessExecution, StepError) as error:
            raise InvalidInput(f"the dry run cannot continue: {error}") from None
        except Fenced:
            raise Unavailable("the worker has lost its lease") from None
        redactor = opened.credentials.redactor
        dead_letters = tuple(redactor.dead_letters(result.dead_letters))
        result = replace(
            result, dead_letters=dead_letters, steps=tuple(redactor.notes(result.steps))
        )
        quoted = Redactor.of_quotes(targets.quoted.items())
        failure = quoted.failure(result.failure) if result.failure else None
        result = replace(result, failure=failure, steps=tuple(quoted.notes(result.steps)))
        steps = case_files.steps_by_name(process.definition)
        assumed = [
            case_files.display_name(path, steps) for path in (*targets.assumed, *approvers.agreed)
        ]
        report = {"at_ms": at_ms, **_report(result, steps), "assumed": assumed}
        report = quoted.value(report) if targets.quoted else report
    content = lossless_json.dumps(report, option=orjson.OPT_NON_STR_KEYS)
    if len(content) > limits.volatile_bytes_max:
        limit = "volatile_bytes_max"
        raise LimitExceeded(limit=limit, allowed=limits.volatile_bytes_max, asked=len(content))
    return w.WorkerReply(dry_run=content, volatile=_history_record(result, limits))


class ClusterRows:
    """Reads rows from the cluster's real key tables."""

    def __init__(self, environment: str, services: Services) -> None:
        self._environment = environment
        self._calls = services.calls

    async def read(self, table: str, by: str, key: str) -> Mapping[str, Any] | None:
        """Return the row with this key, or None."""
        return await self._get(w.RowGet(environment=self._environment, table=table, by=by, key=key))

    async def removed_at_ms(self, table: str) -> int:
        """Return when the table last lost a row or a unique key, or 0 if it never has."""
        request = w.RowGet(environment=self._environment, table=table, asks_removal=True)
        return int((await self._get(request) or {}).get("removed_at_ms", 0))

    async def _get(self, request: w.RowGet) -> Mapping[str, Any] | None:
        answer = await self._calls.call(w.FromWorker(row_get=request))
        if not answer.done:
            raise MoleculeError(
                f"table {request.table} cannot be read at the moment: {answer.message}"
            )
        row: Mapping[str, Any] | None = (
            lossless_json.loads_stored(answer.content) if answer.content else None
        )
        return row


def _report(result: RunResult, steps: Mapping[str, StepNode]) -> dict[str, Any]:
    failure = result.failure
    error = None
    if failure is not None:
        step = case_files.display_name(failure.step, steps)
        error = {"code": failure.code, "message": failure.message, "step": step}
    return {
        "state": result.state,
        "reason": result.reason,
        "error": error,
        "effects": [
            {**entry, "effect": steps[effect.step].effect.value}
            for effect, entry in zip(
                result.effects, expectation.effects(result.effects, steps), strict=True
            )
        ],
        "documents": [readable(value) for value in result.documents],
        "dead_letters": expectation.dead_letters(result.dead_letters, steps),
        "answer": expectation.answer(result.answer),
    }


def _history_record(result: RunResult, limits: Limits) -> w.VolatileSaid:
    """Return a dry run's history record. A run that ends waiting counts as completed.

    A dry run is never resumed.
    """
    failure = result.failure
    has_failed = result.state not in (ExecutionState.COMPLETED, ExecutionState.WAITING)
    return w.VolatileSaid(
        state=(ExecutionState.FAILED if has_failed else ExecutionState.COMPLETED).value,
        error_code=failure.code if failure else "",
        error=failure.message if failure else "",
        step=failure.step if failure else "",
        caught_errors=result.caught_errors,
        steps=assignment_client.step_records(
            result.steps[: limits.volatile_steps_recorded_max], limits
        ),
    )
