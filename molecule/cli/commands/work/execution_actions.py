"""The `molecule execution` operator actions: cancel, resolve, release, fail, retry, resume."""

import json
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.client import bulk_actions, input_documents
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import (
    SHARED,
    CommonOptions,
    Overwrite,
    RunVersion,
    confirm,
    consent,
    idempotency_key,
    non_empty,
)
from molecule.cli.commands.work.execution import app
from molecule.cli.doubts import export, stored_requests
from molecule.client import routes
from molecule.client.routes import Route
from molecule.model.errors import Conflict

Id = Annotated[
    str, Parameter(help="Execution ID. Omit it to act on all executions that match the filters.")
]
Reason = Annotated[str, Parameter(help="Reason, recorded in the execution's timeline.")]


@Parameter(name="*")
@dataclass(frozen=True, slots=True)
class InputEdit:
    """Options that replace a document of the input."""

    input: str | None = None
    """New value of an input document, as JSON."""
    input_file: Path | None = None
    """File with the new value, as JSON."""
    document: str = "0"
    """ID of the input document that gets the new value."""
    repeat: bool = False
    """Use new effect keys, and allow steps that may have had an effect to run again."""

    def body(self) -> dict[str, Any]:
        """Return the fields of the request."""
        if self.input is None and self.input_file is None:
            if self == InputEdit(repeat=True):
                return {"documents": {}, "repeat": True}
            raise Failure(
                "--document applies only to an edited input",
                hint="add --input or --input-file",
                code=ExitCode.WRONG_USAGE,
            )
        value = input_documents.read_value(self.input, self.input_file)
        return {"documents": {self.document: value}, "repeat": self.repeat}


NO_EDIT: Final = InputEdit()

app.command(export.doubts)


@app.command
def cancel(
    execution: Id = "",
    *,
    reason: Reason = "",
    which: bulk_actions.ExecutionFilter = bulk_actions.NO_FILTER,
    how: bulk_actions.BulkOptions = bulk_actions.DEFAULT_BULK_OPTIONS,
    shared: CommonOptions = SHARED,
) -> int:
    """Cancel one unfinished execution, or all that match the filters."""
    if bulk_actions.is_bulk(execution, which, "cancel"):
        return bulk_actions.run_bulk_action("cancel", which.filter(), how, shared, reason=reason)
    confirm(
        f"Cancel {execution}? Effects that already happened are not reverted.", assume_yes=how.yes
    )
    return _send_action(execution, routes.CANCEL_EXECUTION, {"reason": reason}, shared)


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
    result: Annotated[
        str,
        Parameter(help="With `done` for one effect: the response that later steps get, as JSON."),
    ] = "",
    file: Annotated[
        Path | None, Parameter(help="Answered CSV file from `molecule execution doubts --csv`.")
    ] = None,
    reason: Annotated[
        str, Parameter(help="How you determined the outcome, recorded in the execution's timeline.")
    ] = "",
    which: bulk_actions.ExecutionFilter = bulk_actions.NO_FILTER,
    how: bulk_actions.BulkOptions = bulk_actions.DEFAULT_BULK_OPTIONS,
    shared: CommonOptions = SHARED,
) -> int:
    """Record the outcome of in-doubt effects so that the execution can continue.

    An effect is in doubt when it was started but its result is unknown. To resolve many executions
    at once, combine filters with --all, or use --file.
    """
    if result and not execution:
        raise Failure(
            "--result needs the ID of one execution",
            hint="resolve each execution with its own result",
            code=ExitCode.WRONG_USAGE,
        )
    if file is not None:
        if execution or answer or all_ or which.filter() or how.rate or how.max:
            raise Failure(
                "--file cannot be combined with an ID, filters, --answer, --all, --rate or --max",
                hint="leave the answer empty in the rows that you do not want to resolve",
                code=ExitCode.WRONG_USAGE,
            )
        from molecule.cli.doubts import resolution  # The settings models are slow to import.

        return resolution.resolve_file(file, reason, how, shared)
    if bulk_actions.is_bulk(execution, which, "resolve"):
        options = {"answer": all_}
        return bulk_actions.run_bulk_action(
            "resolve", which.filter(), how, shared, reason=reason, options=options
        )
    body: dict[str, Any] = {"reason": reason}
    if answer:
        body["answers"] = [_parse_answer(text) for text in answer]
    if all_:
        body["all"] = all_
    if result:
        body["result"] = _parse_result(result)
    _warn_of_resends(execution, body, shared)
    summary = all_ or f"{len(answer)} individual answers"
    confirm(
        f"Resolve {execution} with {summary}? A wrong answer can duplicate or skip an effect.",
        assume_yes=how.yes,
    )
    return _send_action(execution, routes.RESOLVE_EXECUTION, body, shared)


@app.command
def release(
    execution: Id = "",
    *,
    reason: Reason = "",
    which: bulk_actions.ExecutionFilter = bulk_actions.NO_FILTER,
    how: bulk_actions.BulkOptions = bulk_actions.DEFAULT_BULK_OPTIONS,
    shared: CommonOptions = SHARED,
) -> int:
    """Resume quarantined or held executions where they stopped, resetting their crash count."""
    if bulk_actions.is_bulk(execution, which, "release"):
        return bulk_actions.run_bulk_action("release", which.filter(), how, shared, reason=reason)
    confirm(
        f"Release {execution}? If it crashed workers before, it may do so again.",
        assume_yes=how.yes,
    )
    return _send_action(execution, routes.RELEASE_EXECUTION, {"reason": reason}, shared)


@app.command
def fail(
    execution: Id = "",
    *,
    reason: Reason = "",
    which: bulk_actions.ExecutionFilter = bulk_actions.NO_FILTER,
    how: bulk_actions.BulkOptions = bulk_actions.DEFAULT_BULK_OPTIONS,
    shared: CommonOptions = SHARED,
) -> int:
    """Mark parked executions (those waiting for an operator) as FAILED."""
    if bulk_actions.is_bulk(execution, which, "fail"):
        return bulk_actions.run_bulk_action("fail", which.filter(), how, shared, reason=reason)
    confirm(
        f"Fail {execution}? Effects that already happened are not reverted.", assume_yes=how.yes
    )
    return _send_action(execution, routes.FAIL_EXECUTION, {"reason": reason}, shared)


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
    version: RunVersion = "",
    reason: Annotated[
        str, Parameter(help="Reason, recorded in the audit log and with a bulk action.")
    ] = "",
    edit: InputEdit = NO_EDIT,
    overwrite: Overwrite = False,
    which: bulk_actions.ExecutionFilter = bulk_actions.NO_FILTER,
    how: bulk_actions.BulkOptions = bulk_actions.DEFAULT_BULK_OPTIONS,
    shared: CommonOptions = SHARED,
) -> int:
    """Resubmit the input of a finished execution as a new execution.

    If that would repeat a `once` effect of a failed execution, the new one continues at the failed
    step instead. Only --repeat sends such a request again.

    With filters instead of an ID, the matching failed executions are retried. An edited input gets
    new effect keys, so that no target ignores it as a duplicate.
    """
    options: dict[str, Any] = {**non_empty(version=version), **consent(overwrite=overwrite)}
    if edit == InputEdit(repeat=True) and not execution:
        options["repeat"] = True
    elif edit != NO_EDIT:
        if bulk_actions.is_bulk(execution, which, "retry") or key is not None:
            raise Failure(
                "an edited input cannot be combined with filters or --key",
                hint="name one execution; repeating the command returns the same new execution",
                code=ExitCode.WRONG_USAGE,
            )
        body = {**edit.body(), **options, **non_empty(reason=reason), "plan": how.plan}
        return _send_action(execution, routes.RETRY_EDITED, body, shared)
    if bulk_actions.is_bulk(execution, which, "retry"):
        return bulk_actions.run_bulk_action(
            "retry", which.filter(), how, shared, reason=reason, options=options
        )
    call = routes.RETRY_EXECUTION.request(
        f"retry {execution}",
        execution,
        body=options,
        key=idempotency_key(key),
        is_key_generated=key is None,
    )
    if how.plan:
        shared.request_and_print(routes.GET_REPEATS.request(f"check {execution}", execution))
    else:
        replace(shared, reason=reason).request_and_print(call)
    return ExitCode.DONE


@app.command
def resume(
    execution: Annotated[str, Parameter(help="ID of a failed execution.")],
    *,
    version: RunVersion = "",
    plan: Annotated[bool, Parameter(help="Only report whether and where it can resume.")] = False,
    overwrite: Overwrite = False,
    reason: Annotated[str, Parameter(help="Reason, recorded in the audit log.")] = "",
    shared: CommonOptions = SHARED,
) -> int:
    """Continue a failed execution at its failed step, as a new execution.

    Steps that succeeded are not repeated, and the other documents continue where they were.
    """
    body = {
        **non_empty(version=version, reason=reason),
        **consent(overwrite=overwrite),
        "plan": plan,
    }
    call = routes.RESUME_EXECUTION.request(f"resume {execution}", execution, body=body)
    try:
        shared.request_and_print(call)
    except Failure as failure:
        if failure.problem == Conflict.code:
            failure.then = f"to look for another way: molecule repair {execution}"
        raise
    return ExitCode.DONE


@app.command
def failed_step(
    execution: Annotated[str, Parameter(help="Execution ID.")],
    *,
    step: Annotated[
        str, Parameter(help="Path of the step. Default: the step that failed the execution.")
    ] = "",
    shared: CommonOptions = SHARED,
) -> int:
    """Show the document and the request with which a step failed."""
    action = f"read the failed step of {execution}"
    shared.request_and_print(
        routes.GET_FAILED_STEP.request(action, execution, query=non_empty(step=step))
    )
    return ExitCode.DONE


def _send_action(
    execution: str, route: Route, body: Mapping[str, Any], shared: CommonOptions
) -> int:
    shared.request_and_print(route.request(f"{route.verb} {execution}", execution, body=body))
    return ExitCode.DONE


def _warn_of_resends(execution: str, body: Mapping[str, Any], shared: CommonOptions) -> None:
    is_all = body.get("all") == "not_done"
    effects = {one["effect"] for one in body.get("answers", ()) if one["answer"] == "not_done"}
    if not (is_all or effects):
        return
    try:
        view = shared.request(routes.GET_EXECUTION.request(f"read {execution}", execution))
    except Failure:
        return  # The answer itself reports what is wrong, and does not need this permission.
    doubts = view.get("doubts", ())
    stored_requests.warn(one for one in doubts if is_all or one["effect_key"] in effects)


def _parse_result(text: str) -> object:
    try:
        return json.loads(text)
    except ValueError as error:
        raise Failure(
            f"--result is not JSON: {error}",
            hint="""write it like --result '{"id": "P-17"}'""",
            code=ExitCode.WRONG_USAGE,
        ) from None


def _parse_answer(text: str) -> dict[str, str]:
    effect, equals, answer = text.rpartition("=")
    if not equals or not effect:
        raise Failure(
            f"--answer {text} is not in the form EFFECT=ANSWER",
            hint="find the effect key with: molecule execution show",
            code=ExitCode.WRONG_USAGE,
        )
    return {"effect": effect, "answer": answer}
