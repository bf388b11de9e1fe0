"""The `molecule totp` commands: list, reset and turn off second factors."""

from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli.client import options
from molecule.cli.client.options import PAGE, SHARED, CommonOptions, PageOptions
from molecule.client import routes

app = App(name="totp", help="List and reset second factors. `molecule login --enroll` adds one.")

_COLUMNS: Final = ("user", "provider", "enrolled_at_ms", "recovery_codes_left")


@app.command(name="list")
def list_(*, page: PageOptions = PAGE, shared: CommonOptions = SHARED) -> None:
    """List the users who have an authenticator app."""
    call = routes.LIST_SECOND_FACTORS.request("list second factors", query=page.query())
    shared.request_and_print(call, columns=_COLUMNS)


@app.command
def reset(
    user: Annotated[str, Parameter(help="Name of the local or LDAP user.")],
    *,
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Remove a user's authenticator app and recovery codes, and end their sessions."""
    options.confirm(f"Remove the second factor of {user}?", assume_yes=yes)
    call = routes.RESET_SECOND_FACTOR.request(f"reset the second factor of {user}", user)
    shared.request_and_print(call)


@app.command
def off(
    code: Annotated[str, Parameter(help="A code from your app, or a recovery code.")],
    *,
    shared: CommonOptions = SHARED,
) -> None:
    """Remove your own authenticator app and recovery codes."""
    body = {"code": code}
    call = routes.TURN_OFF_SECOND_FACTOR.request("turn off your second factor", body=body)
    shared.request_and_print(call)
