"""The `molecule sync` commands: plan, start, inspect and compare syncs."""

from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Annotated, Any, Literal

from cyclopts import App, Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions, confirm, non_empty, parse_time_ms
from molecule.cli.commands.sync import display
from molecule.cli.commands.sync.history import print_history, print_undo
from molecule.cli.commands.sync.requests import SyncClient
from molecule.client import routes
from molecule.model.sync.answers import Answer

app = App(name="sync", help="Plan, start, inspect and compare syncs.")

_Process = Annotated[str, Parameter(help="Name of a process with a sync step.")]
_Environment = Annotated[str, Parameter(help="Environment of the process. Default: dev.")]
_Record = Annotated[str, Parameter(help="Only this record type.")]
_Reason = Annotated[str, Parameter(help="Reason, which the audit log records.")]
_Side = Annotated[Literal["source", "target"], Parameter(help="Side that the ID belongs to.")]
_Since = Annotated[
    str, Parameter(help="Only writes since this time: `2h` (ago) or 2026-01-31T12:00:00Z.")
]
_Until = Annotated[str, Parameter(help="Only writes until this time.")]
_Execution = Annotated[str, Parameter(help="Only the writes of this execution.")]
_OneRecord = Annotated[str, Parameter(name="--id", help="Only the record with this ID.")]


@app.command(name="list")
def list_syncs(
    *,
    environment: Annotated[str, Parameter(help="Only this environment.")] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """List the deployed syncs."""
    call = routes.LIST_SYNCS.request("list syncs", query=non_empty(environment=environment))
    with shared.cluster() as cluster:
        page = cluster.request(call).value
    if shared.output == "table":
        display.print_syncs(page["items"])
    else:
        output.show(page, form=shared.output)


@app.command
def status(
    process: _Process, *, environment: _Environment = "dev", shared: CommonOptions = SHARED
) -> None:
    """Show each record type's counts, last poll, error and last scheduled comparison."""
    with shared.cluster() as cluster:
        _show_status(SyncClient(cluster, environment, process), shared)


@app.command
def records(
    process: _Process,
    *,
    record: _Record = "",
    state: Annotated[str, Parameter(help="Only these states, separated by commas.")] = "",
    id_: Annotated[str, Parameter(name="--id", help="Show all values of this record.")] = "",
    search: Annotated[
        str, Parameter(help="Only records with this ID, or this match value in any case.")
    ] = "",
    side: _Side = "source",
    limit: Annotated[int, Parameter(help="Maximum number of records.")] = 50,
    cursor: Annotated[str, Parameter(help="Continue an earlier list.")] = "",
    environment: _Environment = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """List records with their differences and possible answers. Agreed records come last."""
    query = non_empty(record=record, state=state, id=id_, side=id_ and side, cursor=cursor)
    with shared.cluster() as cluster:
        sync = SyncClient(cluster, environment, process)
        page = sync.records(limit, **query, **non_empty(search=search))
    if shared.output != "table":
        output.show(page, form=shared.output)
    elif id_ and page["items"]:
        for one in page["items"]:
            output.print_fields(one)
    else:
        display.print_records(page)
        if page["next"]:
            output.print_status(f"for more records, add: --cursor {page['next']}")


@app.command
def plan(
    process: _Process,
    *,
    folder: Annotated[
        Path | None,
        Parameter(name=("--file", "-f"), help="Plan these files instead of the deployed ones."),
    ] = None,
    environment: _Environment = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """Read both sides and count what a run would write. Nothing is written."""
    with shared.cluster() as cluster:
        sync = SyncClient(cluster, environment, process)
        _show_reports(sync.plan_folder(folder) if folder else sync.run(routes.PLAN_SYNC), shared)


@app.command
def start(
    process: _Process,
    *,
    yes: Annotated[bool, Parameter(negative=(), help="Accept the plan without asking.")] = False,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Show the plan, then run the sync and approve the overwrites that the plan counted."""
    with shared.cluster() as cluster:
        sync = SyncClient(cluster, environment, process)
        reports = sync.run(routes.PLAN_SYNC)["reports"]
        if shared.output == "table":
            display.print_reports(reports)
        else:
            output.print_status("\n".join(f"{one['record']}: {one['summary']}" for one in reports))
        confirm(f"Start {process} in {environment}?", assume_yes=yes)
        overwrites = {one["record"]: one["overwrites"] for one in reports}
        sync.run(routes.START_SYNC, overwrites=overwrites, reason=reason)
        _show_status(sync, shared)


@app.command
def compare(
    process: _Process,
    *,
    fix: Annotated[bool, Parameter(negative=(), help="Synchronize all records first.")] = False,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Check whether both sides agree now. Exits with 4 if they differ."""
    with shared.cluster() as cluster:
        sync = SyncClient(cluster, environment, process)
        run = sync.run(routes.FIX_SYNC, reason=reason) if fix else {}
        if not run.get("reports"):
            run = sync.run(routes.COMPARE_SYNC, reason=reason)
    _show_reports(run, shared)
    if differences := sum(one["differences"] for one in run["reports"]):
        target = f"{process} --environment {environment}"
        waiting = sum(sum(one["states"].values()) for one in run["reports"])
        raise Failure(
            f"the sides differ in {output.pluralize(differences, 'record')}",
            hint=f"to see what each one waits for, run: molecule sync records {target}"
            if fix
            else f"to synchronize them, run: molecule sync compare {target} --fix"
            + (
                f"\nsome need your decision; see: molecule sync records {target}" if waiting else ""
            ),
            code=ExitCode.DIFFERENT,
        )


@app.command
def approve(
    process: _Process,
    *,
    overwrites: Annotated[bool, Parameter(negative=(), help="Apply held overwrites.")] = False,
    deletes: Annotated[bool, Parameter(negative=(), help="Apply held deletions.")] = False,
    at_most: Annotated[
        int | None, Parameter(name="--max", help="Approve nothing if more writes are held.")
    ] = None,
    record: _Record = "",
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Apply the writes that `max_overwrites` or `max_deletes` holds."""
    kinds = [kind for kind, is_set in (("update", overwrites), ("delete", deletes)) if is_set]
    if not kinds:
        raise Failure("pass --overwrites, --deletes or both", code=ExitCode.WRONG_USAGE)
    with shared.cluster() as cluster:
        sync = SyncClient(cluster, environment, process)
        sync.run(routes.APPROVE_SYNC, kinds=kinds, record=record, max=at_most, reason=reason)
        _show_status(sync, shared)


@app.command
def resolve(
    process: _Process,
    record: Annotated[str, Parameter(help="Name of the record type.")],
    record_id: Annotated[str, Parameter(help="ID of the record.")],
    answer: Annotated[Answer, Parameter(help="One of the answers that `records` lists.")],
    *,
    side: _Side = "source",
    candidate: Annotated[str, Parameter(help="For `link`, the ID of the other record.")] = "",
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Decide about one record, and show its new state. Exits with 1 if that had no effect."""
    named = {"record": record, "side": side, "id": record_id}
    with shared.cluster() as cluster:
        sync = SyncClient(cluster, environment, process)
        choice = {"answer": answer, "candidate": candidate, "reason": reason}
        run = sync.run(routes.RESOLVE_SYNC, **named, **choice)
        page = sync.read(routes.LIST_SYNC_RECORDS, **named)
    if shared.output != "table":
        output.show(page, form=shared.output)
    elif page["items"]:
        display.print_records(page)
    else:
        output.print_status(f"{record} {record_id} is no longer part of the sync")
    if why := next((one["reason"] for one in run.get("answers", ()) if one["skipped"]), ""):
        raise Failure("the answer was not applied", why=why)


@app.command
def history(
    process: _Process,
    *,
    record: _Record = "",
    id_: _OneRecord = "",
    side: _Side = "source",
    execution: _Execution = "",
    since: _Since = "",
    until: _Until = "",
    limit: Annotated[int, Parameter(help="Maximum number of writes.")] = 50,
    cursor: Annotated[str, Parameter(help="Continue an earlier list.")] = "",
    environment: _Environment = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """List the sync's writes with the values before and after, newest first."""
    query = non_empty(record=record, id=id_, side=id_ and side, execution=execution, cursor=cursor)
    query |= {name: str(at_ms) for name, at_ms in _period(since, until).items()}
    with shared.cluster() as cluster:
        sync = SyncClient(cluster, environment, process)
        page = sync.read(routes.LIST_SYNC_HISTORY, limit=str(limit), **query)
    if shared.output != "table":
        output.show(page, form=shared.output)
        return
    print_history(page["items"])
    if page["next"]:
        output.print_status(f"for earlier writes, add: --cursor {page['next']}")


@app.command
def undo(
    process: _Process,
    *,
    execution: _Execution = "",
    since: _Since = "",
    until: _Until = "",
    record: _Record = "",
    id_: _OneRecord = "",
    side: _Side = "source",
    plan: Annotated[bool, Parameter(negative=(), help="Only show the plan.")] = False,
    yes: Annotated[bool, Parameter(negative=(), help="Accept the plan without asking.")] = False,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Restore what a run or a period overwrote or deleted. Exits with 4 if it leaves a record."""
    if not (execution or since):
        hint = f"to find the run, use: molecule sync history {process} --environment {environment}"
        raise Failure("pass --execution or --since", hint=hint, code=ExitCode.WRONG_USAGE)
    if id_ and not record:
        raise Failure("--id needs --record", code=ExitCode.WRONG_USAGE)
    named = non_empty(execution=execution, record=record, id=id_, side=id_ and side, reason=reason)
    body: dict[str, Any] = {**named, **_period(since, until)}
    with shared.cluster() as cluster:
        sync = SyncClient(cluster, environment, process)
        run = sync.run(routes.PLAN_UNDO_SYNC, **body)
        if shared.output == "table":
            print_undo(run["undo"], with_writes=True)
        for one in run["undo"]:
            if shared.output != "table":
                output.print_status(f"{one['record']}: {one['summary']}")
            if one["warning"]:
                output.print_status(f"warning: {one['record']}: {one['warning']}")
        if not any(one["items"] or one["unchanged"] for one in run["undo"]):
            raise Failure(f"the history of {process} has no such writes")
        # A record that is left may only wait for the outcome of an interrupted undo.
        if not plan and any(
            one["restored"] + one["recreated"] + one["left"] for one in run["undo"]
        ):
            confirm(f"Undo these writes of {process} in {environment}?", assume_yes=yes)
            run = sync.run(routes.UNDO_SYNC, **body | {"until_ms": run["undo"][0]["until_ms"]})
            if shared.output == "table":
                print()
                print_undo(run["undo"], with_writes=False)
                print()
                _show_status(sync, shared)
    if shared.output != "table":
        output.show(run, form=shared.output)
    if not plan and (left := sum(one["left"] for one in run["undo"])):
        raise Failure(
            f"the undo has left {output.pluralize(left, 'record')} wholly or partly unchanged",
            hint=f"for their former values, run: molecule sync history {process} --environment "
            f"{environment} --record RECORD --id ID",
            code=ExitCode.DIFFERENT,
        )


def _period(since: str, until: str) -> dict[str, int]:
    given = {"since": since, "until": until}
    return {f"{name}_ms": parse_time_ms(text, f"--{name}") for name, text in given.items() if text}


@app.command(name="resolve-many")
def resolve_many(
    process: _Process,
    answer: Annotated[Answer, Parameter(help="One of the answers that `records` lists.")],
    *,
    state: Annotated[str, Parameter(help="Answer all records in this state.")] = "",
    at_most: Annotated[
        int | None, Parameter(name="--max", help="Answer none if more records have the state.")
    ] = None,
    ids: Annotated[
        list[str] | None,
        Parameter(name="--id", negative=(), help="Answer this record of --record. Repeatable."),
    ] = None,
    record: _Record = "",
    side: _Side = "source",
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Give one answer for many records. Those to which it does not apply stay as they are."""
    body: dict[str, Any] = {"state": state, "max": at_most, **non_empty(record=record)}
    if ids and record and not state and at_most is None:
        body = {"selected": [{"record": record, "side": side, "id": one} for one in ids]}
    elif ids or not state or at_most is None:
        raise Failure(
            "pass either --state and --max, or --record and --id",
            hint=f"to count them, run: molecule sync status {process} --environment {environment}",
            code=ExitCode.WRONG_USAGE,
        )
    with shared.cluster() as cluster:
        sync = SyncClient(cluster, environment, process)
        run = sync.run(routes.RESOLVE_MANY_SYNC, answer=answer, reason=reason, **body)
        if shared.output == "table":
            output.print_table(run["answers"], ("record", "answered", "skipped", "reason"))
            _show_status(sync, shared)
        else:
            output.show(run, form=shared.output)


@app.command
def prune(
    process: _Process,
    *,
    yes: Annotated[bool, Parameter(negative=(), help="Remove them without asking.")] = False,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Remove the links of a deleted process, or of record types that it no longer declares."""
    request = partial(routes.PRUNE_SYNC.request, f"prune {process}", environment, process)
    with shared.cluster() as cluster:
        view = cluster.request(request(body={"plan": True})).value
        links = ", ".join(f"{n:,} of {name}" for name, n in view["records"].items())
        if links:
            confirm(f"Remove the links ({links})? This cannot be undone.", assume_yes=yes)
            view = cluster.request(request(body={"reason": reason})).value
    if shared.output != "table":
        output.show(view, form=shared.output)
    elif links:
        output.print_status(f"removed the links ({links})")
    else:
        output.print_status(f"{process} has no unused links in {environment}")


def _show_status(sync: SyncClient, shared: CommonOptions) -> None:
    view = sync.read(routes.GET_SYNC)
    if shared.output == "table":
        display.print_sync(view)
    else:
        output.show(view, form=shared.output)


def _show_reports(run: Mapping[str, Any], shared: CommonOptions) -> None:
    if shared.output == "table":
        display.print_reports(run["reports"])
    else:
        output.show(run, form=shared.output)
