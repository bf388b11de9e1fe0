"""The `molecule balance` command: account for the records of an execution or of each day."""

import sys
from collections.abc import Mapping, Sequence
from typing import Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions, non_empty
from molecule.client import routes
from molecule.model.records import balance_sheets
from molecule.model.records.balance import COUNT_NAMES

_ALWAYS_SHOWN: Final = ("read", "delivered", "filtered", "rejected", "waiting")


def balance(
    execution: Annotated[
        str | None, Parameter(help="Execution ID. Without it, the daily balances are shown.")
    ] = None,
    *,
    since: Annotated[
        str, Parameter(help="First day in UTC, such as 2026-01-31. By default, a week is shown.")
    ] = "",
    until: Annotated[str, Parameter(help="Last day in UTC. Default: today.")] = "",
    environment: Annotated[str, Parameter(help="Show only this environment.")] = "",
    process: Annotated[str, Parameter(help="Show only this process.")] = "",
    csv: Annotated[bool, Parameter(help="Write CSV to standard output.", negative=())] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Account for the records of an execution, or of each day."""
    query = non_empty(since=since, until=until, environment=environment, process=process)
    if execution is not None and (query or not execution):
        raise Failure(
            f"--{min(query)} selects daily balances" if query else "the execution ID is empty",
            hint="pass either an execution ID or filters",
            code=ExitCode.WRONG_USAGE,
        )
    action = "read the balance"
    if csv:
        route, names = (
            (routes.EXPORT_BALANCE, [execution]) if execution else (routes.EXPORT_BALANCES, [])
        )
        sys.stdout.buffer.write(shared.request(route.request(action, *names, query=query)))
        return
    value: Mapping[str, Any] = (
        shared.request(routes.GET_BALANCE.request(action, execution))
        if execution
        else {"items": _all_days(shared, query)}
    )
    if shared.output != "table":
        output.show(value, form=shared.output)
    elif execution:
        _print_table([value], ())
    else:
        _print_table(value["items"], ("day", "environment", "process"))


def _all_days(shared: CommonOptions, query: Mapping[str, str]) -> list[Mapping[str, Any]]:
    days: list[Mapping[str, Any]] = []
    with shared.cluster() as cluster:
        while True:
            page = cluster.request(
                routes.LIST_BALANCES.request("read the balances", query=query)
            ).value
            days += page["items"]
            if not page["next"]:
                return days
            query = {**query, "cursor": page["next"]}


def _print_table(balances: Sequence[Mapping[str, Any]], first_columns: Sequence[str]) -> None:
    rows = list(balance_sheets.flatten(balances))
    for row in rows:
        if row["role"] != "total" and not row["in_totals"]:
            row["role"] += " (not in total)"
    counts = [one for one in COUNT_NAMES if one in _ALWAYS_SHOWN or any(row[one] for row in rows)]
    if any(row.get("confirmed") is not None for row in rows):
        counts.append("confirmed")
    output.print_table(rows, (*first_columns, "role", "step", "system", *counts))
    if uncounted := sum(one["totals"]["uncounted"] for one in balances):
        output.print_status(
            f"{output.pluralize(uncounted, 'execution')} reported no counts or no final ones; "
            "records that were written after the last checkpoint are not counted as delivered"
        )
