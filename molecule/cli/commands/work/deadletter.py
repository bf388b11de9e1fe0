"""The `molecule deadletter list`, `show` and `export` commands, and the dead letter filters."""

import os
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import (
    PAGE,
    SHARED,
    CommonOptions,
    PageOptions,
    checked_filters,
    non_empty,
    parse_time_ms,
)
from molecule.client import operations, routes
from molecule.client.errors import ClientError
from molecule.model.effect import ErrorClass

app = App(
    name="deadletter", help="Inspect, redrive and discard dead letters (documents that failed)."
)

_COLUMNS: Final = (
    *("id", "state", "process", "execution", "record", "step", "error_class", "error", "at_ms"),
)


@Parameter(name="*")
@dataclass(frozen=True, slots=True)
class DeadLetterFilter:
    """Filters that select dead letters. Without any, all dead letters match."""

    process: str | None = None
    """Select dead letters of this process."""
    environment: str | None = None
    """Select dead letters in this environment."""
    execution: str | None = None
    """Select dead letters of this execution."""
    cause: str | None = None
    """Select dead letters with this error class or error code, such as `data` or `http_503`."""
    key: str | None = None
    """Select dead letters of executions with this concurrency key or business key."""
    since: str | None = None
    """Select dead letters created since this time: `2h` (ago) or 2026-01-31T12:00:00Z."""
    until: str | None = None
    """Select dead letters created before this time: `2h` (ago) or 2026-01-31T12:00:00Z."""

    def query(self, *, read_only: bool = False) -> dict[str, str]:
        """Return the filters as query parameters, rejecting empty values unless `read_only`."""
        parameters = (non_empty if read_only else checked_filters)(
            process=self.process,
            environment=self.environment,
            execution=self.execution,
            cause=self.cause,
            key=self.key,
            since=self.since and str(parse_time_ms(self.since, "--since")),
            until=self.until and str(parse_time_ms(self.until, "--until")),
        )
        if cause := parameters.pop("cause", ""):
            parameters["error_class" if cause in set(ErrorClass) else "error_code"] = cause
        return parameters


ALL: Final = DeadLetterFilter()


@app.command(name="list")
def list_(
    *,
    which: DeadLetterFilter = ALL,
    error_class: Annotated[
        str, Parameter(help="Show only dead letters with this error class, such as `data`.")
    ] = "",
    state: Annotated[
        str,
        Parameter(help="Show only dead letters in this state: `open`, `redriven` or `discarded`."),
    ] = "",
    page: PageOptions = PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """List dead letters, newest first."""
    query = (
        which.query(read_only=True) | non_empty(error_class=error_class, state=state) | page.query()
    )
    call = routes.LIST_DEAD_LETTERS.request("list dead letters", query=query)
    shared.request_and_print(call, columns=_COLUMNS)


@app.command
def show(
    dead_letter: Annotated[str, Parameter(help="Dead letter ID.")],
    *,
    shared: CommonOptions = SHARED,
) -> None:
    """Show a dead letter, its document, and how it was resolved."""
    shared.request_and_print(routes.GET_DEAD_LETTER.request(f"show {dead_letter}", dead_letter))


@app.command
def export(
    execution: Annotated[str, Parameter(help="Execution ID.")],
    *,
    file: Annotated[
        Path | None,
        Parameter(name=["--file", "-f"], help="Write to this new file. Default: standard output."),
    ] = None,
    file_format: Annotated[
        operations.FileFormat | None,
        Parameter(
            name="--format",
            help="Default: `jsonl` with `-o json` or a `.jsonl` file, otherwise `csv`.",
        ),
    ] = None,
    shared: CommonOptions = SHARED,
) -> None:
    """Download all rejected rows (dead letters) of an execution as one CSV or JSON Lines file.

    Each has its record number in the source list, the step, the error and the row's fields.
    """
    is_json = shared.output == "json" or (file is not None and file.suffix == ".jsonl")
    try:
        call = operations.rejected_rows_request(
            execution, file_format or ("jsonl" if is_json else "csv")
        )
    except ClientError:
        raise Failure(
            f"{execution!r} is not an execution ID",
            hint="see `molecule execution list`; if the ID is empty, a shell variable may be unset",
            code=ExitCode.WRONG_USAGE,
        ) from None
    content: bytes = shared.request(call)
    if file is not None:
        _save(file, content)
    elif sys.stdout.isatty():
        text = content.decode("utf-8-sig").replace("\r\n", "\n")
        print(output.escape_control_characters(text), end="")
    else:
        sys.stdout.buffer.write(content)


def _save(file: Path, content: bytes) -> None:
    """Write a new file that only its owner can read, because it holds payloads."""
    try:
        with os.fdopen(os.open(file, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as target:
            target.write(content)
    except OSError as error:
        raise Failure(
            f"cannot write {file}",
            why=error.strerror or str(error),
            hint="give --file the name of a new file in a folder that you can write to",
        ) from None
    output.print_status(f"wrote {file}")
