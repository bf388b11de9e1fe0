"""The `molecule bulk` commands: monitor and stop bulk actions that run in the cluster."""

from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli.client import bulk_actions
from molecule.cli.client.options import PAGE, SHARED, CommonOptions, PageOptions, non_empty
from molecule.client import routes
from molecule.model.runtime.bulk_actions import REPAIR

app = App(name="bulk", help="Monitor and stop bulk actions.")

_COLUMNS: Final = (
    *("id", "action", "state", "items", "done", "refused", "open", "results"),
    *("actor", "begun_at_ms"),
)
_ITEM_COLUMNS: Final = ("item", "outcome", "result", "execution", "record", "detail")
_BulkId = Annotated[str, Parameter(help="Bulk action ID from `molecule bulk list`.")]


@app.command(name="list")
def list_(*, page: PageOptions = PAGE, shared: CommonOptions = SHARED) -> None:
    """List recent bulk actions, newest first."""
    call = routes.LIST_BULK_ACTIONS.request("list bulk actions", query=page.query())
    shared.request_and_print(call, columns=_COLUMNS)


@app.command
def show(bulk: _BulkId, *, shared: CommonOptions = SHARED) -> None:
    """Show a bulk action's progress, who started it, and why."""
    shared.request_and_print(routes.GET_BULK_ACTION.request(f"show {bulk}", bulk))


@app.command
def items(bulk: _BulkId, *, page: PageOptions = PAGE, shared: CommonOptions = SHARED) -> None:
    """Show the outcome for each item of a bulk action."""
    call = routes.LIST_BULK_ITEMS.request(f"list the items of {bulk}", bulk, query=page.query())
    shared.request_and_print(call, columns=_ITEM_COLUMNS)


@app.command
def follow(bulk: _BulkId, *, shared: CommonOptions = SHARED) -> int:
    """Print a bulk action's progress until it finishes.

    Exits with 1 if any item was rejected, or if a repair has failed again.
    """
    with shared.cluster() as cluster:
        result = bulk_actions.follow_until_done(cluster, bulk)
        repairs = [bulk] if result["action"] == REPAIR else []
        return bulk_actions.report(cluster, result, repairs, shared)


@app.command
def stop(
    bulk: _BulkId,
    *,
    reason: Annotated[
        str, Parameter(help="Reason for stopping, shown by `molecule cluster changes`.")
    ] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Stop a bulk action. Items that were already processed are not reverted."""
    call = routes.STOP_BULK_ACTION.request(f"stop {bulk}", bulk, body=non_empty(reason=reason))
    shared.request_and_print(call)
