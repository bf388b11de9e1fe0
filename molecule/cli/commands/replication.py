"""The `molecule replication` commands: inspect, control and verify replicated tables."""

from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions, non_empty
from molecule.client import routes

app = App(name="replication", help="Inspect, compare and reload replicated tables.")

_STATUS_COLUMNS: Final = ("table", "state", "lag_ms", "rows_set_aside", "held_columns", "detail")
_COMPARISON_COLUMNS: Final = ("table", "result", "source_rows", "target_rows", "detail")
_Process = Annotated[str, Parameter(help="Name of a process with an sql.replicate trigger.")]
_Table = Annotated[str, Parameter(help="Name of the table, as `status` shows it.")]
_Environment = Annotated[str, Parameter(help="Environment of the process. Default: dev.")]
_Reason = Annotated[str, Parameter(help="Reason, which the audit log records.")]


@app.command
def status(
    process: _Process, *, environment: _Environment = "dev", shared: CommonOptions = SHARED
) -> None:
    """Show the state, lag, error and held columns of each table."""
    call = routes.GET_REPLICATION.request(f"show {process}", environment, process)
    with shared.cluster() as cluster:
        replication = cluster.request(call).value
    if shared.output != "table":
        output.show(replication, form=shared.output)
        return
    rows = [{**each, "detail": each["error"] or each["note"]} for each in replication["tables"]]
    step = ["step"] if len({row.get("step") or "" for row in rows} - {""}) > 1 else []
    output.print_table(rows, [*step, *_STATUS_COLUMNS])
    if replication["trigger_state"] != "running":
        facts = (replication["trigger_state"], replication["trigger_error"])
        output.print_status(f"the trigger is {': '.join(filter(None, facts))}")


@app.command
def approve(
    process: _Process,
    table: _Table,
    /,
    *columns: Annotated[str, Parameter(help="Held columns to approve.")],
    all_: Annotated[
        bool, Parameter(name="--all", negative=(), help="Approve all held columns of the table.")
    ] = False,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Allow held columns to be copied to the target."""
    if bool(columns) == all_:
        raise Failure("name the columns to approve, or pass --all", code=ExitCode.WRONG_USAGE)
    names = (f"approve columns of {table}", environment, process)
    with shared.cluster() as cluster:
        if all_:
            tables = cluster.request(routes.GET_REPLICATION.request(*names)).value["tables"]
            held = {each["table"]: each["held_columns"] for each in tables}
            if not (columns := tuple(held.get(table, ()))):
                raise Failure(f"{process} holds no columns of a table {table}")
        body = {"table": table, "columns": list(columns), **non_empty(reason=reason)}
        call = routes.APPROVE_COLUMNS.request(*names, body=body)
        _confirm(cluster.request(call).value, f"approved {', '.join(columns)} of {table}", shared)


@app.command
def reload(
    process: _Process,
    table: _Table,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Replace a target table with a new copy of its source."""
    body = {"table": table, **non_empty(reason=reason)}
    call = routes.RELOAD_TABLE.request(f"reload {table}", environment, process, body=body)
    with shared.cluster() as cluster:
        _confirm(cluster.request(call).value, f"{table} will be loaded again", shared)


@app.command
def compare(
    process: _Process,
    /,
    *tables: Annotated[str, Parameter(help="Tables to compare. Default: all.")],
    environment: _Environment = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """Compare source and target by row counts and checksums.

    A node reads every row of both sides. Exits with 4 if a table differs or is missing, and with 1
    if a table cannot be read.
    """
    names = (f"compare {process}", environment, process)
    with shared.cluster() as cluster:
        start = routes.START_COMPARISON.request(*names, body={"tables": list(tables)})
        comparison = cluster.request(start).value
        poll = routes.GET_COMPARISON.request(*names, query={"id": comparison["id"]})
        while not comparison["finished"]:
            comparison = cluster.request(poll).value
    results = comparison["tables"]
    if shared.output != "table":
        output.show(comparison, form=shared.output)
    elif results:
        rows = [{**table, "detail": table["detail"] or table["error"]} for table in results]
        step = ["step"] if len({table["step"] for table in results}) > 1 else []
        omitted = ["not_compared"] if any(table.get("not_compared") for table in results) else []
        output.print_table(rows, [*step, *_COMPARISON_COLUMNS, *omitted])
        if not tables and (skipped := comparison.get("skipped_tables")):
            output.print_status(f"tables not compared: {', '.join(skipped)}")
    if comparison["error"]:
        raise Failure(f"could not compare {process}", why=comparison["error"])
    if unread := [table["table"] for table in results if table["result"] == "error"]:
        raise Failure(f"could not compare {', '.join(unread)}")
    if not comparison["matches"]:
        different = sum(table["result"] != "match" for table in results)
        raise Failure(
            f"the target differs in {different} of {output.pluralize(len(results), 'table')}",
            hint="if the source was changing, compare again; otherwise check for rows that were "
            f"set aside, and run: molecule replication reload {process} TABLE "
            f"--environment {environment}",
            code=ExitCode.DIFFERENT,
        )


def _confirm(replication: object, message: str, shared: CommonOptions) -> None:
    if shared.output == "table":
        output.print_status(message)
    else:
        output.show(replication, form=shared.output)
