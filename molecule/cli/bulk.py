"""The `molecule bulk` commands: monitor and stop bulk actions that run in the cluster."""

from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli import many, output
from molecule.cli.calls import Call
from molecule.cli.failures import ExitCode
from molecule.cli.options import PAGE, SHARED, Page, Shared, given

app = App(name="bulk", help="Monitor and stop bulk actions.")

_COLUMNS: Final = (
    *("id", "action", "state", "items", "done", "refused", "open", "actor", "begun_at_ms"),
)
_ITEMS: Final = ("item", "outcome", "execution", "detail")
_BulkId = Annotated[str, Parameter(help="Bulk action ID from `molecule bulk list`.")]


@app.command(name="list")
def list_(*, page: Page = PAGE, shared: Shared = SHARED) -> None:
    """List recent bulk actions, newest first."""
    call = Call("list bulk actions", "GET", many.PATH, query=page.query())
    shared.tell(call, columns=_COLUMNS)


@app.command
def show(bulk: _BulkId, *, shared: Shared = SHARED) -> None:
    """Show a bulk action's progress, who started it, and why."""
    shared.tell(Call(f"show {bulk}", "GET", f"{many.PATH}/{bulk}"))


@app.command
def items(bulk: _BulkId, *, page: Page = PAGE, shared: Shared = SHARED) -> None:
    """Show the outcome for each item of a bulk action."""
    call = Call(f"list the items of {bulk}", "GET", f"{many.PATH}/{bulk}/items", query=page.query())
    shared.tell(call, columns=_ITEMS)


@app.command
def follow(bulk: _BulkId, *, shared: Shared = SHARED) -> int:
    """Print a bulk action's progress until it finishes.

    Exits with 1 if any item was rejected.
    """
    with shared.cluster() as cluster:
        told = many.followed(cluster, bulk)
    output.show(told, form=shared.output)
    return ExitCode.FAILED if told["refused"] else ExitCode.DONE


@app.command
def stop(
    bulk: _BulkId,
    *,
    reason: Annotated[
        str, Parameter(help="Reason for stopping, shown by `molecule cluster changes`.")
    ] = "",
    shared: Shared = SHARED,
) -> None:
    """Stop a bulk action. Items that were already processed are not reverted."""
    call = Call(f"stop {bulk}", "POST", f"{many.PATH}/{bulk}/stop", body=given(reason=reason))
    shared.tell(call)
