"""The `molecule approval` commands: list and decide pending approvals."""

from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli.client.options import PAGE, SHARED, CommonOptions, PageOptions, non_empty
from molecule.client import routes

app = App(name="approval", help="List, approve and reject pending approvals.")

_COLUMNS: Final = ("id", "process", "step", "show", "choices", "asked_at_ms", "wait_until_ms")
Id = Annotated[str, Parameter(help="Approval ID from `molecule approval list`.")]
Comment = Annotated[str, Parameter(help="Comment to record in the timeline and in the document.")]


@app.command(name="list")
def list_(
    *,
    process: Annotated[str, Parameter(help="Show only approvals of this process.")] = "",
    environment: Annotated[str, Parameter(help="Show only approvals in this environment.")] = "",
    page: PageOptions = PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """List the approvals that are waiting for a decision, across all executions."""
    query = non_empty(process=process, environment=environment)
    call = routes.LIST_APPROVALS.request("list approvals", query=query | page.query())
    shared.request_and_print(call, columns=_COLUMNS)


@app.command
def show(approval: Id, *, shared: CommonOptions = SHARED) -> None:
    """Show an approval, including its decision if it has one."""
    shared.request_and_print(routes.GET_APPROVAL.request(f"show {approval}", approval))


@app.command
def approve(approval: Id, *, comment: Comment = "", shared: CommonOptions = SHARED) -> None:
    """Approve a pending approval. Short for `decide --choice approve`."""
    _decide(approval, "approve", comment, shared)


@app.command
def reject(approval: Id, *, comment: Comment = "", shared: CommonOptions = SHARED) -> None:
    """Reject a pending approval. Short for `decide --choice reject`."""
    _decide(approval, "reject", comment, shared)


@app.command
def decide(
    approval: Id,
    *,
    choice: Annotated[str, Parameter(help="One of the choices that the approval offers.")],
    comment: Comment = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Decide a pending approval with any of its choices."""
    _decide(approval, choice, comment, shared)


def _decide(approval: str, choice: str, comment: str, shared: CommonOptions) -> None:
    call = routes.DECIDE_APPROVAL.request(
        f"decide {approval}", approval, body={"choice": choice, **non_empty(comment=comment)}
    )
    shared.request_and_print(call)
