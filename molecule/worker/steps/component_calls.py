"""Call components, and convert any exception they raise into an outcome.

This is an error boundary. A component is third-party code, so any ordinary exception fails its
document, never the worker.

Invariant: a component's return value is validated before the interpreter sees it.
"""

import asyncio
import math
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, Final

import structlog

from molecule.component import contract
from molecule.component.batches.ordered_writes import OrderedOperation, OrderedRequest
from molecule.component.extensions.output_types import with_list_types, with_types
from molecule.component.http.http_response import Answer
from molecule.component.http.paging import perform_all
from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import StepNode
from molecule.engine.flow import selection
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import FailedRow, Outcome, StepRan
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest, PrepareRequests, RunStep
from molecule.model import error_text
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import MoleculeError, StepError
from molecule.support.call_timeouts import time_limit
from molecule.worker.steps.extension_calls import adapted, adapted_client

_log = structlog.get_logger()
_logged: set[tuple[str, type]] = set()

_BACKSTOP_S: Final = 0.1
"""The grace period after an operation's own timeout before it is cancelled; shorter than the lease
margin.
"""


def run_step(instruction: RunStep, stop_at: float = math.inf) -> tuple[Outcome, ...]:
    """Run a local step and return one outcome for the list, or one per document.

    The first document is always processed. Further ones are processed until `stop_at`, a
    `time.perf_counter` value.
    """
    step = instruction.step
    if step.spec.per == "list":
        context = instruction.contexts[0]
        result = _guarded(
            step, adapted(step.component).process_list, instruction.documents, context
        )
        outcome = _outcome(step, result)
        if isinstance(outcome, tuple):
            outcome = with_list_types(step.component, instruction.documents, outcome)
        return (outcome,)
    if len(instruction.documents) > 1 and step.capabilities.runs_scripts_ahead:
        step.component.run_scripts_ahead(instruction.documents, instruction.contexts)
    outcomes: list[Outcome] = []
    process = (
        partial(_change_state, step)
        if selection.is_deferred(step)
        else adapted(step.component).process
    )
    for document, context in zip(instruction.documents, instruction.contexts, strict=True):
        outcome = _outcome(step, _guarded(step, process, document, context))
        if isinstance(outcome, tuple):
            outcome = with_types(step.component, document, outcome)
        outcomes.append(outcome)
        if time.perf_counter() > stop_at:
            break
    return tuple(outcomes)


def _change_state(step: StepNode, document: Document, context: contract.StepContext) -> Any:
    """Run a step whose `when` must see the changes that it made for earlier documents."""
    if not selection.holds(step, document, context.names):
        return contract.Emit(None, document)
    return adapted(step.component).process(document, context)


def prepare(
    instruction: PrepareRequests, stop_at: float = math.inf
) -> tuple[contract.Request | Failure, ...]:
    """Prepare an operation's request for each document, and return the requests or failures.

    The first document is always processed. Further ones are processed until `stop_at`, a
    `time.perf_counter` value.
    """
    requests: list[contract.Request | Failure] = []
    method = adapted(instruction.step.component).prepare
    for document, context in zip(instruction.documents, instruction.contexts, strict=True):
        requests.append(_prepare(instruction.step, method, document, context))
        if time.perf_counter() > stop_at:
            break
    return tuple(requests)


def step_event(
    instruction: RunStep, outcomes: tuple[Outcome, ...], *, at_ms: int, spent_us: int
) -> StepRan:
    """Return the event that reports a local step, with its log lines and HTTP responses."""
    lines: list[str] = []
    answers: list[Answer] = []
    for context in instruction.contexts:
        lines += context.lines
        answers += context.answers
    event = StepRan(instruction.call, at_ms, spent_us, outcomes, tuple(lines), tuple(answers))
    if rejected := instruction.contexts[0].rejected:
        event.rejected = tuple(
            FailedRow(document, failures.from_error(error).at(instruction.step.path))
            for document, error in rejected
        )
    return event


async def perform(
    instruction: PerformRequest, client: Any, call: contract.CallContext, rows: Rows | None = None
) -> contract.Reply | Failure:
    """Send a request, or write `rows`, and return the reply or a classified failure.

    Cancellation and the exceptions of `before_send` are not `Exception`s, and propagate. So does a
    `MoleculeError` other than `StepError`. Any other exception leaves the outcome unknown, because
    the effect may have happened.
    """
    step = instruction.step
    client = adapted_client(step.component, step.spec.inside, client)
    reply: object
    try:
        # Let the operation's own timeout fire first, because it knows whether anything was sent.
        async with time_limit(call, _BACKSTOP_S):
            if rows is not None:
                reply = await step.component.perform_rows(client, rows, call)
            elif isinstance(instruction.request, OrderedRequest):
                operation: OrderedOperation = step.component
                reply = await operation.perform_in_order(client, instruction.request, call)
            elif step.effect is Effect.ONCE and not step.polls_outcome:
                # One intent covers all pages.
                reply = await perform_all(
                    step.component, client, instruction.request, call, asyncio.sleep
                )
            else:
                reply = await step.component.perform(client, instruction.request, call)
    except StepError as error:
        return failures.from_error(error).at(step.path)
    except TimeoutError:
        message = f"no response within {instruction.timeout_ms} ms"
        return Failure(ErrorClass.TRANSIENT_UNKNOWN, "timeout", message, step.path)
    except MoleculeError:
        raise
    except Exception as error:  # noqa: BLE001 - third-party code may raise anything
        return replace(unexpected_error(step, error), error_class=ErrorClass.TRANSIENT_UNKNOWN)
    if not isinstance(reply, contract.Reply):
        failure = _broken_component(
            step, f"returned {error_text.kind_of(reply)} instead of a Reply"
        )
        return replace(failure, error_class=ErrorClass.TRANSIENT_UNKNOWN)
    return reply


def unexpected_error(step: StepNode, error: Exception) -> Failure:
    """Return the failure for a component that raised something other than a `StepError`."""
    # The component's developer needs the traceback, but not once for each document.
    if (kind := (step.type, type(error))) not in _logged:
        _logged.add(kind)
        _log.warning("component_raised", type=step.type, step=step.path, exc_info=error)
    return _broken_component(step, f"failed unexpectedly: {error_text.describe(error)}")


def _prepare(
    step: StepNode, method: Callable[..., Any], document: Document, context: contract.StepContext
) -> contract.Request | Failure:
    result = _guarded(step, method, document, context)
    if isinstance(result, contract.Request | Failure):
        return result
    return _broken_component(step, f"returned {error_text.kind_of(result)} instead of a Request")


def _guarded(
    step: StepNode, method: Callable[..., Any], given: object, context: contract.StepContext
) -> Any:
    try:
        return method(given, context)
    except StepError as error:
        return failures.from_error(error).at(step.path)
    except Exception as error:  # noqa: BLE001 - third-party code may raise anything
        return unexpected_error(step, error)


def _outcome(step: StepNode, result: Any) -> Outcome:
    if isinstance(result, contract.Emit):
        return (result,)
    if isinstance(result, list | tuple) and all(isinstance(item, contract.Emit) for item in result):
        return tuple(result)
    if isinstance(result, Failure | contract.EndExecution | contract.Pause):
        return result
    return _broken_component(step, f"returned {error_text.kind_of(result)} instead of documents")


def _broken_component(step: StepNode, problem: str) -> Failure:
    return Failure(ErrorClass.PERMANENT, "broken_component", f"{step.type} {problem}", step.path)
