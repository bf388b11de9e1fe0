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

from molecule.component.answer import Answer
from molecule.component.contract import (
    CallContext,
    Emit,
    EndExecution,
    Pause,
    Reply,
    Request,
    StepContext,
)
from molecule.definition.definition import StepNode
from molecule.engine import failures
from molecule.engine.events import Outcome
from molecule.engine.failures import Failure
from molecule.engine.instructions import PerformRequest, PrepareRequests, RunStep
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import MoleculeError, StepError

_BACKSTOP_S: Final = 0.1
"""The grace period after an operation's own timeout before it is cancelled; shorter than the lease
margin.
"""


def run_step(instruction: RunStep, enough_at: float = math.inf) -> tuple[Outcome, ...]:
    """Run a local step and return one outcome for the list, or one per document.

    The first document is always processed. Further ones are processed until `stop_at`, a
    `time.perf_counter` value.
    """
    step = instruction.step
    if step.spec.per == "list":
        context = instruction.contexts[0]
        found = _guarded(step, partial(step.component.process_list, instruction.documents, context))
        return (_outcome(step, found),)
    outcomes: list[Outcome] = []
    for document, context in zip(instruction.documents, instruction.contexts, strict=True):
        found = _guarded(step, partial(step.component.process, document, context))
        outcomes.append(_outcome(step, found))
        if time.perf_counter() > enough_at:
            break
    return tuple(outcomes)


def prepare(
    instruction: PrepareRequests, enough_at: float = math.inf
) -> tuple[Request | Failure, ...]:
    """Return the request or failure for each document; `stop_at` is as in `run_step`."""
    requests: list[Request | Failure] = []
    for document, context in zip(instruction.documents, instruction.contexts, strict=True):
        requests.append(_prepare(instruction.step, document, context))
        if time.perf_counter() > enough_at:
            break
    return tuple(requests)


def lines(instruction: RunStep) -> tuple[str, ...]:
    """Return the lines that the step logged."""
    return tuple(line for context in instruction.contexts for line in context.lines)


def answers(instruction: RunStep) -> tuple[Answer, ...]:
    """Return the responses that the step produced for the HTTP caller."""
    return tuple(answer for context in instruction.contexts for answer in context.answers)


async def perform(instruction: PerformRequest, client: Any, call: CallContext) -> Reply | Failure:
    """Send a request and return the target system's reply or a classified failure.

    Cancellation and the exceptions of `before_send` are not `Exception`s, and propagate. So does a
    `MoleculeError` other than `StepError`. Any other exception leaves the outcome unknown, because
    the effect may have happened.
    """
    step = instruction.step
    try:
        # Let the operation's own timeout fire first, because it knows whether anything was sent.
        async with asyncio.timeout(call.timeout_s + _BACKSTOP_S):
            reply = await step.component.perform(client, instruction.request, call)
    except StepError as error:
        return failures.of_error(error).at(step.path)
    except TimeoutError:
        message = f"no response within {instruction.timeout_ms} ms"
        return Failure(ErrorClass.TRANSIENT_UNKNOWN, "timeout", message, step.path)
    except MoleculeError:
        raise
    except Exception as error:  # noqa: BLE001 - the boundary to foreign code
        return replace(broken(step, error), error_class=ErrorClass.TRANSIENT_UNKNOWN)
    if not isinstance(reply, Reply):
        failure = _broken(step, f"returned {type(reply).__name__} instead of a Reply")
        return replace(failure, error_class=ErrorClass.TRANSIENT_UNKNOWN)
    return reply


def broken(step: StepNode, error: Exception) -> Failure:
    """Return the failure for a component that raised something other than a `StepError`."""
    return _broken(step, f"raised {type(error).__name__}: {error}")


def _prepare(step: StepNode, document: Document, context: StepContext) -> Request | Failure:
    found = _guarded(step, partial(step.component.prepare, document, context))
    if isinstance(found, Request | Failure):
        return found
    return _broken(step, f"returned {type(found).__name__} instead of a Request")


def _guarded(step: StepNode, call: Callable[[], Any]) -> Any:
    try:
        return call()
    except StepError as error:
        return failures.of_error(error).at(step.path)
    except Exception as error:  # noqa: BLE001 - the boundary to foreign code
        return broken(step, error)


def _outcome(step: StepNode, found: Any) -> Outcome:
    match found:
        case Emit():
            return (found,)
        case Failure() | EndExecution() | Pause():
            return found
        case list() | tuple() if all(isinstance(item, Emit) for item in found):
            return tuple(found)
        case _:
            return _broken(step, f"returned {type(found).__name__} instead of documents")


def _broken(step: StepNode, what: str) -> Failure:
    return Failure(ErrorClass.PERMANENT, "broken_component", f"{step.type} {what}", step.path)
