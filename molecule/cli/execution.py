"""The `molecule execution` commands that submit, list, show, follow and signal executions."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli import inputs, many, output
from molecule.cli.calls import Answer, Call, Cluster
from molecule.cli.failures import ExitCode, Failure
from molecule.cli.options import (
    PAGE,
    SHARED,
    Page,
    Shared,
    given,
    idempotency_key,
    instant,
    milliseconds,
)
from molecule.model.execution import ACTIVE, ExecutionState

app = App(name="execution", help="Submit, inspect, signal, cancel and retry executions.")

PATH: Final = "/api/v1/executions"
_COLUMNS: Final = (
    *("id", "process", "environment", "durability", "state", "node", "attempts", "accepted_at_ms"),
    "track",
)
_WAIT_MS_MAX: Final = 30_000
"""Longest wait in a single request. Longer waits use several requests."""
_BATCH: Final = 500
_BATCH_BYTES: Final = 4 * 1024 * 1024
"""Half of the default `submission_body_bytes_max`, the largest body that nodes accept."""
_DONE: Final = ExecutionState.COMPLETED
_ExecutionId = Annotated[str, Parameter(help="Execution ID.")]


@app.command
def submit(
    process: Annotated[str, Parameter(help="Name of the process.")],
    *,
    document: Annotated[
        str | None, Parameter(name="--input", help="Input document as JSON.")
    ] = None,
    file: Annotated[
        Path | None,
        Parameter(
            name=["--file", "-f"],
            allow_leading_hyphen=True,
            help=(
                "Read the input from this file, or from standard input with `-`. It "
                "may contain one JSON value, a JSON array of documents, or JSON "
                "Lines."
            ),
        ),
    ] = None,
    each: Annotated[
        bool,
        Parameter(
            help=("Submit one execution per document, instead of one execution for all documents.")
        ),
    ] = False,
    key: Annotated[
        str | None,
        Parameter(
            help=(
                "Idempotency key. Submitting again with the same key returns the same "
                "execution. Default: a new key."
            )
        ),
    ] = None,
    environment: Annotated[
        str,
        Parameter(
            help=("Environment to run in. Required if the process is deployed to more than one.")
        ),
    ] = "",
    version: Annotated[
        str,
        Parameter(
            help=("Content hash of the process version to run. Default: the active version.")
        ),
    ] = "",
    priority: Annotated[
        int,
        Parameter(
            help=(
                "Priority from 1 to 9, where higher runs first. Default: the priority of the "
                "process."
            )
        ),
    ] = 0,
    expires: Annotated[
        str,
        Parameter(
            help=(
                "Fail the execution if it has not started by then: a duration such as `10m`, "
                "or a timestamp."
            )
        ),
    ] = "",
    wait: Annotated[
        str,
        Parameter(
            help=(
                "Wait up to this long for the execution to finish, then print its "
                "result: `30s`, `5m`."
            )
        ),
    ] = "",
    shared: Shared = SHARED,
) -> int:
    """Submit an execution of a process.

    By default, the command returns as soon as the cluster has accepted the execution. With --wait,
    it exits with 0 if the execution completed, 3 if it is still active, and 1 otherwise.
    """
    documents = inputs.documents(document, file)
    target: dict[str, Any] = given(process=process, environment=environment, version=version)
    if priority:
        target["priority"] = priority
    key = idempotency_key(key)
    wait_ms = milliseconds(wait, "--wait") if wait else 0
    with shared.cluster() as cluster:
        if each:
            if wait:
                output.talk(
                    "--wait is ignored with --each, because it applies to a single execution"
                )
            items = [{"input": item, **given(expires=expires)} for item in documents]
            return _submit_each(cluster, target, items, key=key, form=shared.output)
        answer = cluster.ask(
            Call(
                f"submit to {process}",
                "POST",
                PATH,
                query=_wait(wait_ms),
                body={**target, "documents": documents, **given(expires=expires)},
                key=key,
                wait_s=min(wait_ms, _WAIT_MS_MAX) / 1000,
            )
        )
        ended = _wait_on(cluster, answer, wait_ms=wait_ms - _WAIT_MS_MAX)
    output.show(ended.value, form=shared.output)
    return _code(ended.value, has_waited=bool(wait)) if wait else ExitCode.DONE


@app.command(name="list")
def list_(
    *,
    process: Annotated[str, Parameter(help="Show only executions of this process.")] = "",
    state: Annotated[
        str,
        Parameter(
            help=(
                "Show only executions in these states (comma-separated), such as "
                "`IN_DOUBT,QUARANTINED`."
            )
        ),
    ] = "",
    environment: Annotated[str, Parameter(help="Show only executions in this environment.")] = "",
    key: Annotated[
        str,
        Parameter(help=("Show only the execution that was submitted with this idempotency key.")),
    ] = "",
    track: Annotated[
        str,
        Parameter(help=("Show only executions with this business key, such as `plane=N14228`.")),
    ] = "",
    part_of: Annotated[
        str,
        Parameter(
            help=(
                "Show the child executions (parts) of this execution, which are hidden by default."
            )
        ),
    ] = "",
    since: Annotated[
        str,
        Parameter(
            help=("Show only executions since this time: `2h` (ago) or 2026-01-31T12:00:00Z.")
        ),
    ] = "",
    until: Annotated[
        str,
        Parameter(
            help=("Show only executions before this time: `2h` (ago) or 2026-01-31T12:00:00Z.")
        ),
    ] = "",
    page: Page = PAGE,
    shared: Shared = SHARED,
) -> None:
    """List executions, newest first."""
    query = given(process=process, state=state, environment=environment, key=key)
    query |= given(since=instant(since), until=instant(until), part_of=part_of)
    if track:
        name, equals, value = track.partition("=")
        if not equals or not name:
            raise Failure(
                f"--track {track} is not in the form NAME=VALUE",
                then="use a value such as --track plane=N14228",
                code=ExitCode.WRONG_USAGE,
            )
        query[f"track.{name}"] = value
    shared.tell(Call("list executions", "GET", PATH, query=query | page.query()), columns=_COLUMNS)


@app.command
def show(execution: _ExecutionId, *, shared: Shared = SHARED) -> None:
    """Show an execution's state, position, attempts and in-doubt effects."""
    with shared.cluster() as cluster:
        told = cluster.ask(Call(f"show {execution}", "GET", f"{PATH}/{execution}")).value
    if shared.output == "table":
        told = {name: value for name, value in told.items() if output.cell(name, value) != "-"}
    output.show(told, form=shared.output)


@app.command
def timeline(execution: _ExecutionId, *, page: Page = PAGE, shared: Shared = SHARED) -> None:
    """Show an execution's events, oldest first, including rejected worker commands."""
    with shared.cluster() as cluster:
        answer = _timeline(cluster, execution, page.query())
    if shared.output != "table":
        output.show(answer.value, form=shared.output)
        return
    _print_rows(answer.value["items"], "table")
    if answer.value.get("next"):
        output.talk(f"more results are available; add --cursor {answer.value['next']}")


@app.command
def follow(execution: _ExecutionId, *, shared: Shared = SHARED) -> int:
    """Stream an execution's timeline until it finishes or needs an operator.

    With -o json, each event is printed as one line. Exits with 0 only if the execution completed.
    """
    with shared.cluster() as cluster:
        seen = (0, -1)
        while True:
            ended = _result(cluster, execution, wait_ms=1_000)
            seen = _print_new(cluster, execution, seen, shared.output)
            if ended.value["state"] not in ACTIVE:
                break
    output.talk(f"{execution} is {ended.value['state']}")
    return _code(ended.value, has_waited=True)


@app.command
def signal(
    execution: Annotated[str, Parameter(help="Execution ID.")],
    name: Annotated[str, Parameter(help="Name of the signal, as set in the `await` step.")],
    *,
    value: Annotated[str | None, Parameter(name="--input", help="Payload as JSON.")] = None,
    file: Annotated[
        Path | None,
        Parameter(
            name=["--file", "-f"],
            allow_leading_hyphen=True,
            help=("Read the payload from this JSON file, or from standard input with `-`."),
        ),
    ] = None,
    correlation: Annotated[
        str,
        Parameter(
            help=(
                "Correlation value that selects one of several waiting documents, as set "
                "in the `await` step."
            )
        ),
    ] = "",
    key: Annotated[
        str | None,
        Parameter(
            help=("Idempotency key. Sending the signal again with the same key has no effect.")
        ),
    ] = None,
    shared: Shared = SHARED,
) -> None:
    """Send a signal to an execution's `await` step.

    If the execution has not reached the step yet, the signal is stored until it does.
    """
    call = Call(
        f"signal {execution}",
        "POST",
        f"{PATH}/{execution}/signals/{name}",
        query=given(correlation=correlation),
        body=inputs.value(value, file),
        key=idempotency_key(key),
    )
    shared.tell(call)


def _submit_each(
    cluster: Cluster,
    target: dict[str, Any],
    items: list[dict[str, Any]],
    *,
    key: str,
    form: output.Form,
) -> int:
    """Submit one execution per document, in batches.

    Each execution's idempotency key is derived from `key`, so the whole command is safe to retry.
    """
    results: list[dict[str, Any]] = []
    for part in _batches(items):
        start = len(results)
        batch = [
            {"idempotency_key": f"{key}/{start + place}", **item} for place, item in enumerate(part)
        ]
        try:
            answer = cluster.ask(
                Call(
                    f"submit {len(batch)} executions to {target['process']}",
                    "POST",
                    f"{PATH}:batch",
                    body={**target, "submissions": batch},
                )
            )
        except (Failure, KeyboardInterrupt):
            output.talk(
                f"{start} of {len(items)} were sent; retry the whole command with --key {key}"
            )
            raise
        results += answer.value["results"]
    refused = [result for result in results if "problem" in result]
    known = sum(result.get("repeated_key", False) for result in results)
    shown = {
        "accepted": len(results) - len(refused),
        "known_already": known,
        "refused": len(refused),
        "key": key,
    }
    output.show({**shown, "results": results} if form != "table" else shown, form=form)
    for result in refused[:10]:
        output.talk(f"{result['idempotency_key']}: {result['problem']['detail']}")
    if any(not result["problem"]["definite"] for result in refused):
        return ExitCode.OUTCOME_UNKNOWN
    return ExitCode.FAILED if refused else ExitCode.DONE


def _batches(items: Sequence[dict[str, Any]]) -> Iterator[Sequence[dict[str, Any]]]:
    """Split items into batches that fit a single request's count and size limits."""
    begin = size = 0
    for place, item in enumerate(items):
        more = len(output.json_line(item).encode())
        if place > begin and (place - begin == _BATCH or size + more > _BATCH_BYTES):
            yield items[begin:place]
            begin, size = place, 0
        size += more
    if items:
        yield items[begin:]


def _wait_on(cluster: Cluster, answer: Answer, *, wait_ms: int) -> Answer:
    while wait_ms > 0 and answer.value["state"] in ACTIVE:
        known = answer.value
        answer = _result(cluster, known["execution"], wait_ms=min(wait_ms, _WAIT_MS_MAX))
        answer = Answer({**known, **answer.value}, answer.status)
        wait_ms -= _WAIT_MS_MAX
    return answer


def _result(cluster: Cluster, execution: str, *, wait_ms: int) -> Answer:
    call = Call(
        f"wait for {execution}",
        "GET",
        f"{PATH}/{execution}/result",
        query=_wait(wait_ms),
        wait_s=wait_ms / 1000,
    )
    with many.going_on(f"molecule execution follow {execution}"):
        return cluster.ask(call)


def _wait(wait_ms: int) -> dict[str, str]:
    return {"wait": f"{min(wait_ms, _WAIT_MS_MAX)}ms"} if wait_ms > 0 else {}


def _timeline(cluster: Cluster, execution: str, query: dict[str, str]) -> Answer:
    return cluster.ask(
        Call(f"show {execution}", "GET", f"{PATH}/{execution}/timeline", query=query)
    )


def _print_new(
    cluster: Cluster, execution: str, seen: tuple[int, int], form: output.Form
) -> tuple[int, int]:
    cursor = f"{seen[0]}.{seen[1]}" if seen[1] >= 0 else ""
    while True:
        page = _timeline(cluster, execution, given(limit="500", cursor=cursor)).value
        rows = [row for row in page["items"] if (row["index"], row["number"]) > seen]
        _print_rows(rows, form)
        if rows:
            seen = (rows[-1]["index"], rows[-1]["number"])
        cursor = page.get("next") or ""
        if not cursor:
            return seen


def _print_rows(rows: list[dict[str, Any]], form: output.Form) -> None:
    for row in rows:
        if form != "table":
            # Printed in sequence, the rows form JSON Lines or one YAML list.
            output.show_one_of_many(row, form=form)
            continue
        facts = dict(row.get("facts") or {})
        told = " ".join(output.fact(name, fact) for name, fact in facts.items())
        place = f"{row['node'] or '-'}#{row['attempt']} token={row['token']}"
        when = output.instant(row["at_ms"])
        line = f"{when}  {row['index']:>6} {place:<18} {row['kind']:<12} {told}"
        print(line.rstrip(), flush=True)  # Flush so that a pipe reader sees rows at once.


def _code(result: dict[str, Any], *, has_waited: bool) -> ExitCode:
    state = result["state"]
    if state == _DONE:
        return ExitCode.DONE
    if state in ACTIVE and has_waited:
        output.talk(
            f"still {state}; keep waiting with: molecule execution follow {result['execution']}"
        )
        return ExitCode.OUTCOME_UNKNOWN
    return ExitCode.FAILED
