"""The `molecule execution` operator actions: cancel, resolve, release, fail and retry."""

from collections.abc import Mapping
from typing import Annotated, Any

from cyclopts import Parameter

from molecule.cli import many
from molecule.cli.calls import Call
from molecule.cli.execution import PATH, app
from molecule.cli.failures import ExitCode, Failure
from molecule.cli.options import SHARED, Shared, confirm, given, idempotency_key

Id = Annotated[
    str, Parameter(help="Execution ID. Omit it to act on all executions that match the filters.")
]
Reason = Annotated[str, Parameter(help="Reason, recorded in the execution's timeline.")]


@app.command
def cancel(
    execution: Id = "",
    *,
    reason: Reason = "",
    which: many.Which = many.NONE,
    how: many.Many = many.MANY,
    shared: Shared = SHARED,
) -> int:
    """Cancel one unfinished execution, or all that match the filters."""
    if many.is_for_many(execution, which, "cancel"):
        return many.do("cancel", which.filter(), how, shared, reason=reason)
    confirm(f"Cancel {execution}? Effects that already happened are not reverted.", is_sure=how.yes)
    return _act(execution, "cancel", {"reason": reason}, shared)


@app.command
def resolve(
    execution: Id = "",
    *,
    answer: Annotated[
        tuple[str, ...],
        Parameter(
            help=(
                "The outcome of one effect as `EFFECT=ANSWER`, where ANSWER is done, "
                "not_done, fail or ask. Repeat for each effect."
            )
        ),
    ] = (),
    all_: Annotated[
        str,
        Parameter(
            name="--all",
            help="Apply this answer to every in-doubt effect: done, not_done, fail or ask.",
        ),
    ] = "",
    reason: Annotated[
        str, Parameter(help="How you determined the outcome, recorded in the execution's timeline.")
    ] = "",
    which: many.Which = many.NONE,
    how: many.Many = many.MANY,
    shared: Shared = SHARED,
) -> int:
    """Record the outcome of in-doubt effects so that the execution can continue.

    An effect is in doubt when it was started but its result is unknown. To resolve many executions
    at once, combine filters with --all.
    """
    if many.is_for_many(execution, which, "resolve"):
        options = {"answer": all_}
        return many.do("resolve", which.filter(), how, shared, reason=reason, options=options)
    body: dict[str, Any] = {"reason": reason}
    if answer:
        body["answers"] = [_answer(text) for text in answer]
    if all_:
        body["all"] = all_
    told = all_ or f"{len(answer)} individual answers"
    confirm(
        f"Resolve {execution} with {told}? A wrong answer can duplicate or skip an effect.",
        is_sure=how.yes,
    )
    return _act(execution, "resolve", body, shared)


@app.command
def release(
    execution: Id = "",
    *,
    reason: Reason = "",
    which: many.Which = many.NONE,
    how: many.Many = many.MANY,
    shared: Shared = SHARED,
) -> int:
    """Resume quarantined or held executions where they stopped, resetting their crash count."""
    if many.is_for_many(execution, which, "release"):
        return many.do("release", which.filter(), how, shared, reason=reason)
    confirm(
        f"Release {execution}? If it crashed workers before, it may do so again.", is_sure=how.yes
    )
    return _act(execution, "release", {"reason": reason}, shared)


@app.command
def fail(
    execution: Id = "",
    *,
    reason: Reason = "",
    which: many.Which = many.NONE,
    how: many.Many = many.MANY,
    shared: Shared = SHARED,
) -> int:
    """Mark parked executions (those waiting for an operator) as FAILED."""
    if many.is_for_many(execution, which, "fail"):
        return many.do("fail", which.filter(), how, shared, reason=reason)
    confirm(f"Fail {execution}? Effects that already happened are not reverted.", is_sure=how.yes)
    return _act(execution, "fail", {"reason": reason}, shared)


@app.command
def retry(
    execution: Id = "",
    *,
    key: Annotated[
        str | None,
        Parameter(
            help=(
                "Idempotency key. Retrying again with the same key returns the same new execution."
            )
        ),
    ] = None,
    version: Annotated[
        str,
        Parameter(help="Content hash of the process version to run. Default: the active version."),
    ] = "",
    reason: Annotated[
        str, Parameter(help="Reason for a bulk retry, shown with the bulk action.")
    ] = "",
    which: many.Which = many.NONE,
    how: many.Many = many.MANY,
    shared: Shared = SHARED,
) -> int:
    """Resubmit the input of a finished execution as a new execution.

    With filters instead of an ID, the matching failed executions are retried.
    """
    if many.is_for_many(execution, which, "retry"):
        options = given(version=version)
        return many.do("retry", which.filter(), how, shared, reason=reason, options=options)
    call = Call(
        f"retry {execution}",
        "POST",
        f"{PATH}/{execution}/retry",
        body=given(version=version),
        key=idempotency_key(key),
    )
    shared.tell(call)
    return ExitCode.DONE


def _act(execution: str, action: str, body: Mapping[str, Any], shared: Shared) -> int:
    call = Call(
        f"{action} {execution}",
        "POST",
        f"{PATH}/{execution}/{action}",
        body=body,
        is_repeatable=False,
    )
    shared.tell(call)
    return ExitCode.DONE


def _answer(text: str) -> dict[str, str]:
    effect, equals, answer = text.rpartition("=")
    if not equals or not effect:
        raise Failure(
            f"--answer {text} is not in the form EFFECT=ANSWER",
            then="find the effect key with: molecule execution show",
            code=ExitCode.WRONG_USAGE,
        )
    return {"effect": effect, "answer": answer}
