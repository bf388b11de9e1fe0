"""The `molecule session` commands: list and revoke sign-ins."""

from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli.client.options import PAGE, SHARED, CommonOptions, PageOptions, non_empty
from molecule.client import routes

app = App(name="session", help="List and revoke the sessions of signed-in users.")

_COLUMNS: Final = ("session", "user", "provider", "address", "created_at_ms", "expires_at_ms")


@app.command(name="list")
def list_(
    *,
    user: Annotated[str, Parameter(help="Show only the sessions of this user.")] = "",
    page: PageOptions = PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """List the sessions of browsers and of `molecule login`."""
    call = routes.LIST_SESSIONS.request("list sessions", query=page.query() | non_empty(user=user))
    shared.request_and_print(call, columns=_COLUMNS)


@app.command
def revoke(
    session: Annotated[str, Parameter(help="Id of the session.")], *, shared: CommonOptions = SHARED
) -> None:
    """End a session. Every node refuses it within two seconds."""
    call = routes.REVOKE_SESSION.request(f"revoke the session {session}", session)
    shared.request_and_print(call)
