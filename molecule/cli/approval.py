"""The `molecule approval` commands: list and decide pending approvals."""

from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli.calls import Call
from molecule.cli.options import PAGE, SHARED, Page, Shared, given

app = App(name="approval", help="List, approve and reject pending approvals.")

_PATH: Final = "/api/v1/approvals"
_COLUMNS: Final = ("id", "process", "step", "show", "choices", "asked_at_ms", "wait_until_ms")
Id = Annotated[str, Parameter(help="Approval ID from `molecule approval list`.")]
Comment = Annotated[str, Parameter(help="Comment to record in the timeline and in the document.")]


@app.command(name="list")
def list_(
    *,
    process: Annotated[str, Parameter(help="Show only approvals of this process.")] = "",
    environment: Annotated[str, Parameter(help="Show only approvals in this environment.")] = "",
    page: Page = PAGE,
    shared: Shared = SHARED,
) -> None:
    """List the approvals that are waiting for a decision, across all executions."""
    query = given(process=process, environment=environment)
    shared.tell(Call("list approvals", "GET", _PATH, query=query | page.query()), columns=_COLUMNS)


@app.command
def show(approval: Id, *, shared: Shared = SHARED) -> None:
    """Show an approval, including its decision if it has one."""
    shared.tell(Call(f"show {approval}", "GET", f"{_PATH}/{approval}"))


@app.command
def approve(approval: Id, *, comment: Comment = "", shared: Shared = SHARED) -> None:
    """Approve a pending approval. Short for `decide --choice approve`."""
    _decide(approval, "approve", comment, shared)


@app.command
def reject(approval: Id, *, comment: Comment = "", shared: Shared = SHARED) -> None:
    """Reject a pending approval. Short for `decide --choice reject`."""
    _decide(approval, "reject", comment, shared)


@app.command
def decide(
    approval: Id,
    *,
    choice: Annotated[str, Parameter(help="One of the choices that the approval offers.")],
    comment: Comment = "",
    shared: Shared = SHARED,
) -> None:
    """Decide a pending approval with any of its choices."""
    _decide(approval, choice, comment, shared)


def _decide(approval: str, choice: str, comment: str, shared: Shared) -> None:
    call = Call(
        f"decide {approval}",
        "POST",
        f"{_PATH}/{approval}/decision",
        body={"choice": choice, **given(comment=comment)},
    )
    shared.tell(call)
