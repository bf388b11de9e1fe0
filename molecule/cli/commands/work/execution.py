"""The `molecule execution` commands that submit, list, show, follow and signal executions."""

import base64
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli.client import bulk_actions, input_documents, load_progress, output, version_lookup
from molecule.cli.client.api_client import ApiResponse, ClusterClient
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import (
    PAGE,
    SHARED,
    CommonOptions,
    PageOptions,
    RunEnvironment,
    RunVersion,
    idempotency_key,
    non_empty,
    parse_duration_ms,
    resolve_relative_time,
)
from molecule.cli.commands.work import outcome_advice
from molecule.client import routes
from molecule.client.generated_keys import KEYS
from molecule.model.runtime import execution_labels
from molecule.model.runtime.execution_states import ACTIVE, ExecutionState

if TYPE_CHECKING:
    from molecule.model.responses.monitoring import RowCounts
    from molecule.model.responses.timelines import TimelinePage, TimelineRow

app = App(name="execution", help="Submit, inspect, signal, cancel and retry executions.")

_COLUMNS: Final = (
    *("id", "process", "environment", "durability", "state", "node", "attempts", "accepted_at_ms"),
    "track",
)
_ERROR_WIDTH: Final = 300
_WAIT_MS_MAX: Final = 30_000
"""Longest wait in a single request. Longer waits use several requests."""
_REFRESH_MS: Final = 1_000
"""Longest wait in a single request while progress is shown."""
_DOCUMENTS_SHOWN_MAX: Final = 1_000
_DOCUMENTS_SHOWN_OF_MORE: Final = 10
_SHOWN_LENGTH_MAX: Final = 100_000
_BATCH_SIZE: Final = 500
_BATCH_BYTES: Final = 4 * 1024 * 1024
"""Half of the default `submission_body_bytes_max`, the largest body that nodes accept."""
_DONE: Final = ExecutionState.COMPLETED
_ExecutionId = Annotated[str, Parameter(help="Execution ID.")]


@app.command
def submit(
    process: Annotated[str, Parameter(help="Name of the process.")],
    *,
    document: Annotated[
        str | None, Parameter(name="--input", help="Input document as JSON. Default: `{}`.")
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
    environment: RunEnvironment = "",
    version: RunVersion = "",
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
    shared: CommonOptions = SHARED,
) -> int:
    """Submit an execution of a process.

    By default, the command returns as soon as the cluster has accepted the execution. With --wait,
    it exits with 0 if the execution completed, 3 if it is still active, and 1 otherwise.
    """
    documents = input_documents.read_documents(document, file)
    target: dict[str, Any] = non_empty(process=process, environment=environment, version=version)
    if priority:
        target["priority"] = priority
    key, is_generated = idempotency_key(key), key is None
    wait_ms = parse_duration_ms(wait, "--wait") if wait else 0
    with shared.cluster() as cluster, load_progress.LiveLine(cluster, shared.output) as line:
        first_ms = min(wait_ms, _REFRESH_MS if line.is_enabled else _WAIT_MS_MAX)
        if each:
            if wait:
                output.print_status(
                    "--wait is ignored with --each, because it applies to a single execution"
                )
            items = [{"input": item, **non_empty(expires=expires)} for item in documents]
            return _submit_each(
                cluster, target, items, key=key, is_generated=is_generated, form=shared.output
            )
        answer = cluster.request(
            routes.SUBMIT.request(
                f"submit to {process}",
                query=_wait_query(first_ms),
                body={**target, "documents": documents, **non_empty(expires=expires)},
                key=key,
                is_key_generated=is_generated,
                wait_s=first_ms / 1000,
            )
        )
        ended = _wait_for_result(cluster, answer, line, wait_ms=wait_ms - first_ms)
        line.clear()
        _print_result(ended.value, form=shared.output, is_watched=line.is_enabled)
        if wait:
            line.print_totals(ended.value["execution"], ended.value["state"])
            is_stored = ended.value.get("durability") != "volatile"
            # A script that reads a result as JSON finds the warnings in `source_warnings`.
            if is_stored and (shared.output == "table" or ended.value["state"] != _DONE):
                outcome_advice.print_advice(cluster, ended.value, site=shared.site)
    return _exit_code(ended.value, site=shared.site) if wait else ExitCode.DONE


def _print_result(result: dict[str, Any], *, form: output.OutputFormat, is_watched: bool) -> None:
    """Print a result. A terminal gets only the start of a long list, and a table no Base64."""
    documents = result.get("documents") or []
    if form == "table" and (readable := _with_readable_bytes(documents)) != documents:
        output.print_status(
            "binary values are shown as text or by their size; `-o json` has them in Base64"
        )
        documents, result = readable, {**result, "documents": readable}
    shown = documents
    if is_watched:
        first = documents[:_DOCUMENTS_SHOWN_OF_MORE]
        candidates = first if len(documents) > _DOCUMENTS_SHOWN_MAX else documents
        shown = [one for one in candidates if len(output.json_line(one)) <= _SHOWN_LENGTH_MAX]
    if len(shown) == len(documents):
        output.show(result, form=form)
        return
    output.show({**result, "documents": shown}, form=form)
    output.print_status(
        f"the result is large, so {len(shown)} of {len(documents):,} documents are shown; a pipe "
        "or `-o json` gets them all"
    )


def _with_readable_bytes(value: Any) -> Any:
    """Replace each binary value with its text, or with its size if it is large or not text."""
    match value:
        case {"$bytes": str(encoded)}:
            text = _as_text(encoded) if len(encoded) <= _SHOWN_LENGTH_MAX else None
            size = len(encoded.rstrip("=")) * 3 // 4
            return f"<{size:,} byte{'' if size == 1 else 's'}>" if text is None else text
        case dict():
            return {name: _with_readable_bytes(inner) for name, inner in value.items()}
        case list():
            return list(map(_with_readable_bytes, value))
    return value


def _as_text(encoded: str) -> str | None:
    try:
        text = base64.b64decode(encoded, validate=True).decode()
    except ValueError:
        return None
    return None if "\0" in text else text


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
        tuple[str, ...],
        Parameter(
            help=(
                "Show only executions with this business key, such as `plane=N14228`. Repeat it "
                "to require several keys."
            )
        ),
    ] = (),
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
    page: PageOptions = PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """List executions, newest first."""
    query = non_empty(process=process, state=state, environment=environment, key=key)
    query |= non_empty(
        since=resolve_relative_time(since), until=resolve_relative_time(until), part_of=part_of
    )
    for pair in filter(None, track):
        name, equals, value = pair.partition("=")
        if not equals or not name or f"track.{name}" in query:
            problem = f"repeats the key {name}" if equals and name else ""
            raise Failure(
                f"--track {pair} {problem or 'is not in the form NAME=VALUE'}",
                hint="use one value for each key, such as --track plane=N14228",
                code=ExitCode.WRONG_USAGE,
            )
        query[f"track.{name}"] = value
    call = routes.LIST_EXECUTIONS.request("list executions", query=query | page.query())
    listed = shared.request(call)
    if shared.output == "table":
        for execution in listed["items"]:
            execution["track"] = execution_labels.label(execution)
    output.show(listed, form=shared.output, columns=_COLUMNS)
    if shared.output == "table":
        _print_errors(listed["items"])


def _print_errors(executions: Sequence[Mapping[str, Any]]) -> None:
    """Print each failure on a line of its own, because a table column would be too narrow."""
    for execution in executions:
        error, warnings = execution.get("error"), execution.get("source_warnings", ())
        counts = [
            output.pluralize(execution[field], noun)
            for field, noun in (("caught_errors", "caught error"), ("dead_letters", "dead letter"))
            if execution.get(field)
        ]
        if execution["state"] == _DONE and counts:
            error = "; ".join((f"completed with {' and '.join(counts)}", *warnings))
        error = error or "; ".join(warnings)
        if error:
            line = textwrap.shorten(error, _ERROR_WIDTH, placeholder=" ...")
            print(output.escape_control_characters(f"  {execution['id']}: {line}"))


@app.command
def show(execution: _ExecutionId, *, shared: CommonOptions = SHARED) -> None:
    """Show an execution's state, position, attempts, in-doubt effects and row counts."""
    with shared.cluster() as cluster:
        call = routes.GET_EXECUTION.request(f"show {execution}", execution)
        view = dict(cluster.request(call).value)
        if shared.output == "table" and (progress := load_progress.fetch(cluster, execution)):
            view |= _progress_fields(cluster, execution, progress)
        if shared.output == "table":
            view |= version_lookup.origin(cluster, view.get("process"), view.get("version"))
            view["balance"] = _describe_balance(cluster, execution)
    if shared.output == "table":
        view = {
            name: value for name, value in view.items() if output.format_value(name, value) != "-"
        }
    output.show(view, form=shared.output)


def _describe_balance(cluster: ClusterClient, execution: str) -> str:
    try:
        response = cluster.request(routes.GET_BALANCE.request(f"show {execution}", execution))
    except Failure:
        return ""  # The execution itself matters more than its balance.
    totals: Mapping[str, Any] = response.value.get("totals", {})
    names = (name for name in totals if name not in ("executions", "uncounted"))
    counts = ", ".join(f"{totals[name]:,} {name}" for name in names if totals[name])
    if counts and totals.get("uncounted"):
        return f"{counts} (as of the last checkpoint; the targets may have more records)"
    return counts


def _progress_fields(
    cluster: ClusterClient, execution: str, progress: "RowCounts"
) -> dict[str, str]:
    command = load_progress.download_command(cluster, execution)
    return {
        "rows": load_progress.describe_counts(progress),
        "progress" if progress["step"] else "mean_rate": load_progress.describe_pace(progress),
        "rejected_rows": command if progress["rejected"] else "",
    }


@app.command
def timeline(
    execution: _ExecutionId, *, page: PageOptions = PAGE, shared: CommonOptions = SHARED
) -> None:
    """Show an execution's events, oldest first, including rejected worker commands."""
    with shared.cluster() as cluster:
        answer = _timeline(cluster, execution, page.query())
    if shared.output != "table":
        output.show(answer.value, form=shared.output)
        return
    _print_rows(answer.value["items"], "table")
    if answer.value.get("next"):
        output.print_status(f"more results are available; add --cursor {answer.value['next']}")


@app.command
def follow(execution: _ExecutionId, *, shared: CommonOptions = SHARED) -> int:
    """Stream an execution's timeline until it finishes or needs an operator.

    With -o json, each event is printed as one line. Exits with 0 only if the execution completed.
    """
    with shared.cluster() as cluster, load_progress.LiveLine(cluster, shared.output) as line:
        seen = (0, -1)
        while True:
            ended = _fetch_result(cluster, execution, wait_ms=_REFRESH_MS)
            seen = _print_new(cluster, execution, seen, shared.output, line)
            if ended.value["state"] not in ACTIVE:
                break
            line.update(execution)
        line.print_totals(execution, ended.value["state"])
    output.print_status(f"{execution} is {ended.value['state']}")
    return _exit_code(ended.value, site=shared.site)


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
    shared: CommonOptions = SHARED,
) -> None:
    """Send a signal to an execution's `await` step.

    If the execution has not reached the step yet, the signal is stored until it does.
    """
    call = routes.SEND_SIGNAL.request(
        f"signal {execution}",
        execution,
        name,
        query=non_empty(correlation=correlation),
        body=input_documents.read_value(value, file),
        key=idempotency_key(key),
    )
    shared.request_and_print(call)


def _submit_each(
    cluster: ClusterClient,
    target: dict[str, Any],
    items: list[dict[str, Any]],
    *,
    key: str,
    is_generated: bool = False,
    form: output.OutputFormat,
) -> int:
    """Submit one execution per document, in batches.

    Each execution's idempotency key is derived from `key`, so the whole command is safe to retry.
    """
    results: list[dict[str, Any]] = []
    for part in _batches(items):
        start = len(results)
        batch = [
            {"idempotency_key": f"{key}/{start + offset}", **item}
            for offset, item in enumerate(part)
        ]
        try:
            answer = cluster.request(
                routes.SUBMIT_BATCH.request(
                    f"submit {len(batch)} executions to {target['process']}",
                    body={**target, "submissions": batch},
                )
            )
        except Failure, KeyboardInterrupt:
            output.print_status(
                f"{start} of {len(items)} were sent; retry the whole command with --key {key}"
            )
            raise
        if is_generated and not results and KEYS.learn(answer):
            return _submit_each(cluster, target, items, key=KEYS.generate(), form=form)
        results += answer.value["results"]
    rejected = [result for result in results if "problem" in result]
    duplicates = sum(result.get("repeated_key", False) for result in results)
    summary = {
        "accepted": len(results) - len(rejected),
        "known_already": duplicates,
        "refused": len(rejected),
        "key": key,
    }
    output.show({**summary, "results": results} if form != "table" else summary, form=form)
    for result in rejected[:10]:
        output.print_status(f"{result['idempotency_key']}: {result['problem']['detail']}")
    if any(not result["problem"]["definite"] for result in rejected):
        return ExitCode.OUTCOME_UNKNOWN
    return ExitCode.FAILED if rejected else ExitCode.DONE


def _batches(items: Sequence[dict[str, Any]]) -> Iterator[Sequence[dict[str, Any]]]:
    """Split items into batches that fit a single request's count and size limits."""
    start = size = 0
    for index, item in enumerate(items):
        more = len(output.json_line(item).encode())
        if index > start and (index - start == _BATCH_SIZE or size + more > _BATCH_BYTES):
            yield items[start:index]
            start, size = index, 0
        size += more
    if items:
        yield items[start:]


def _wait_for_result(
    cluster: ClusterClient, answer: ApiResponse, line: load_progress.LiveLine, *, wait_ms: int
) -> ApiResponse:
    each_ms = _REFRESH_MS if line.is_enabled else _WAIT_MS_MAX
    while wait_ms > 0 and answer.value["state"] in ACTIVE:
        previous = answer.value
        line.update(previous["execution"])
        answer = _fetch_result(cluster, previous["execution"], wait_ms=min(wait_ms, each_ms))
        answer = ApiResponse({**previous, **answer.value}, answer.status)
        wait_ms -= each_ms
    return answer


def _fetch_result(cluster: ClusterClient, execution: str, *, wait_ms: int) -> ApiResponse:
    call = routes.GET_RESULT.request(
        f"wait for {execution}", execution, query=_wait_query(wait_ms), wait_s=wait_ms / 1000
    )
    with bulk_actions.polling_accepted_work(f"molecule execution follow {execution}"):
        return cluster.request(call)


def _wait_query(wait_ms: int) -> dict[str, str]:
    return {"wait": f"{min(wait_ms, _WAIT_MS_MAX)}ms"} if wait_ms > 0 else {}


def _timeline(
    cluster: ClusterClient, execution: str, query: dict[str, str]
) -> "ApiResponse[TimelinePage]":
    return cluster.request(routes.GET_TIMELINE.request(f"show {execution}", execution, query=query))


def _print_new(
    cluster: ClusterClient,
    execution: str,
    seen: tuple[int, int],
    form: output.OutputFormat,
    line: load_progress.LiveLine,
) -> tuple[int, int]:
    cursor = f"{seen[0]}.{seen[1]}" if seen[1] >= 0 else ""
    while True:
        page = _timeline(cluster, execution, non_empty(limit="500", cursor=cursor)).value
        rows = [row for row in page["items"] if (row["index"], row["number"]) > seen]
        if rows:
            line.clear()
            _print_rows(rows, form)
            seen = (rows[-1]["index"], rows[-1]["number"])
        cursor = page.get("next") or ""
        if not cursor:
            return seen


def _print_rows(rows: "list[TimelineRow]", form: output.OutputFormat) -> None:
    for row in rows:
        if form != "table":
            # Printed in sequence, the rows form JSON Lines or one YAML list.
            output.show_stream_item(row, form=form)
            continue
        facts = dict(row.get("facts") or {})
        details = " ".join(output.format_field(name, fact) for name, fact in facts.items())
        location = f"{row['node'] or '-'}#{row['attempt']} token={row['token']}"
        when = output.format_timestamp(row["at_ms"])
        line = f"{when}  {row['index']:>6} {location:<18} {row['kind']:<12} {details}"
        print(line.rstrip(), flush=True)  # Flush so that a pipe reader sees rows at once.


def _exit_code(result: dict[str, Any], *, site: str | None) -> ExitCode:
    state = result["state"]
    if result.get("has_dead_letters"):
        selection = f"--execution {result['execution']}" + (f" --site {site}" if site else "")
        output.print_status(
            f"documents became dead letters; list them with: molecule deadletter list {selection}"
        )
    if state == _DONE:
        if count := result.get("caught_errors"):
            output.print_status(f"completed with {output.pluralize(count, 'caught error')}")
        return ExitCode.DONE
    if state in ACTIVE:
        output.print_status(
            f"still {state}; keep waiting with: molecule execution follow {result['execution']}"
        )
        return ExitCode.OUTCOME_UNKNOWN
    return ExitCode.FAILED
