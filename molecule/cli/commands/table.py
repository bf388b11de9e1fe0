"""The `molecule table` commands: read and edit the key tables that `table.*` steps use."""

from pathlib import Path
from typing import Annotated, Any, Final, Literal

from cyclopts import App, Parameter

from molecule.cli.client import input_documents
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import PAGE, SHARED, CommonOptions, PageOptions, non_empty
from molecule.client import routes

app = App(name="table", help="Read and edit the rows of key tables.")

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
    call = routes.LIST_TABLES.request("list tables", query=query | page.query())
    shared.request_and_print(call, columns=_TABLE_COLUMNS)


@app.command
def show(
    table: _Table,
    *,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "dev",
    page: PageOptions = PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """Show the rows of a table, ordered by key."""
    call = routes.LIST_ROWS.request(f"show {table}", environment, table, query=page.query())
    shared.request_and_print(call, columns=_ROW_COLUMNS)


@app.command
def get(
    table: _Table,
    key: _Key,
    *,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """Show the row with this key."""
    shared.request_and_print(routes.GET_ROW.request(f"get {key}", environment, table, key))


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
    call = routes.PUT_ROW.request(f"put {key} of {table}", environment, table, key, body=body)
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
    call = routes.DELETE_ROW.request(f"delete {key} of {table}", environment, table, key)
    shared.request_and_print(call)


def _parse_unique_key(text: str) -> tuple[str, str]:
    name, equals, value = text.partition("=")
    if not name or not equals:
        raise Failure(
            f"--unique {text!r} is not in the form NAME=VALUE",
            hint="use a value such as --unique email=a@example.com",
            code=ExitCode.WRONG_USAGE,
        )
    return name, value
