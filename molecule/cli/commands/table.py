"""The `molecule table` commands: read and edit the key tables that `table.*` steps use."""

from pathlib import Path
from typing import Annotated, Any, Final, Literal
from urllib.parse import quote

from cyclopts import App, Parameter

from molecule.cli.client import input_documents
from molecule.cli.client.api_client import ApiRequest
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import PAGE, SHARED, CommonOptions, PageOptions, non_empty

app = App(name="table", help="Read and edit the rows of key tables.")

_PATH: Final = "/api/v1/tables"
_ENVIRONMENT_HELP: Final = "Environment of the table. Default: dev."
_TABLE_COLUMNS: Final = ("environment", "table", "rows", "unique")
_ROW_COLUMNS: Final = ("key", "value", "unique", "changed_at_ms")
_Table = Annotated[str, Parameter(help="Name of the table.")]
_Key = Annotated[str, Parameter(help="Key of the row.")]


@app.command(name="list")
def list_(
    *,
    environment: Annotated[str, Parameter(help="Show only tables in this environment.")] = "",
    page: PageOptions = PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """List the key tables that contain rows."""
    query = non_empty(environment=environment)
    shared.request_and_print(
        ApiRequest("list tables", "GET", _PATH, query=query | page.query()), columns=_TABLE_COLUMNS
    )


@app.command
def show(
    table: _Table,
    *,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "dev",
    page: PageOptions = PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """Show the rows of a table, ordered by key."""
    shared.request_and_print(
        ApiRequest(f"show {table}", "GET", _path(environment, table), query=page.query()),
        columns=_ROW_COLUMNS,
    )


@app.command
def get(
    table: _Table,
    key: _Key,
    *,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """Show the row with this key."""
    shared.request_and_print(ApiRequest(f"get {key}", "GET", _path(environment, table, key)))


@app.command
def put(
    table: _Table,
    key: _Key,
    value: Annotated[str, Parameter(help="Value of the row, as JSON.")] = "",
    *,
    file: Annotated[
        Path | None,
        Parameter(
            help="Read the value from this file, or from stdin with -.", allow_leading_hyphen=True
        ),
    ] = None,
    when: Annotated[
        Literal["always", "absent", "present"],
        Parameter(
            name="--if",
            help="Write only if the row is `absent`, or only if it is `present`. Default: always.",
        ),
    ] = "always",
    unique: Annotated[
        tuple[str, ...], Parameter(help="An additional unique key as NAME=VALUE. Repeatable.")
    ] = (),
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """Create or replace a row, and print it."""
    if not value and file is None:
        raise Failure(
            "no value was given",
            hint=(
                f"pass JSON, as in molecule table put {table} {key} '{{\"n\": 1}}', or use --file"
            ),
            code=ExitCode.WRONG_USAGE,
        )
    body: dict[str, Any] = {"value": input_documents.read_value(value or None, file), "if": when}
    if unique:
        body["unique"] = dict(_parse_unique_key(text) for text in unique)
    call = ApiRequest(
        f"put {key} of {table}",
        "PUT",
        _path(environment, table, key),
        body=body,
        is_repeatable=False,  # A retry could overwrite a later write.
    )
    shared.request_and_print(call)


@app.command
def delete(
    table: _Table,
    key: _Key,
    *,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """Delete a row, and print its last value."""
    path = _path(environment, table, key)
    call = ApiRequest(f"delete {key} of {table}", "DELETE", path, is_repeatable=False)
    shared.request_and_print(call)


def _path(environment: str, *names: str) -> str:
    return "/".join([_PATH, *(quote(name, safe="") for name in (environment, *names))])


def _parse_unique_key(text: str) -> tuple[str, str]:
    name, equals, value = text.partition("=")
    if not name or not equals:
        raise Failure(
            f"--unique {text!r} is not in the form NAME=VALUE",
            hint="use a value such as --unique email=a@example.com",
            code=ExitCode.WRONG_USAGE,
        )
    return name, value
