"""The `molecule deadletter list` and `show` commands, and the dead letter filters."""

from dataclasses import dataclass
from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli.client.api_client import ApiRequest
from molecule.cli.client.options import (
    PAGE,
    SHARED,
    CommonOptions,
    PageOptions,
    checked_filters,
    non_empty,
    parse_time_ms,
)
from molecule.model.effect import ErrorClass

app = App(
    name="deadletter", help="Inspect, redrive and discard dead letters (documents that failed)."
)

PATH: Final = "/api/v1/deadletters"
_COLUMNS: Final = (
    *("id", "state", "process", "execution", "step", "error_class", "error", "at_ms"),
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
    shared.request_and_print(
        ApiRequest("list dead letters", "GET", PATH, query=query), columns=_COLUMNS
    )


@app.command
def show(
    dead_letter: Annotated[str, Parameter(help="Dead letter ID.")],
    *,
    shared: CommonOptions = SHARED,
) -> None:
    """Show a dead letter, its document, and how it was resolved."""
    shared.request_and_print(ApiRequest(f"show {dead_letter}", "GET", f"{PATH}/{dead_letter}"))
