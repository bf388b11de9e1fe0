"""The `molecule user` commands: manage local users."""

from collections.abc import Mapping
from typing import Annotated, Any

from cyclopts import App, Parameter

from molecule.cli.access.grant_warnings import print_warnings
from molecule.cli.access.login import WHO_AM_I
from molecule.cli.access.password_input import read_new_password, read_password
from molecule.cli.client import options, output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import PAGE, SHARED, CommonOptions, PageOptions
from molecule.client import routes

app = App(name="user", help="Manage local users and their passwords.")

_Name = Annotated[str, Parameter(help="Name of the user.")]


@app.command
def create(
    name: _Name,
    *,
    role: Annotated[str, Parameter(help="Also grant this role, such as viewer.")] = "",
    environment: Annotated[str, Parameter(help="Limit the role to this environment.")] = "*",
    process: Annotated[str, Parameter(help="Limit the role to matching processes.")] = "*",
    keep_grants: Annotated[
        bool, Parameter(help="Accept the grants that the name already has.", negative="")
    ] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Create a user. The password comes from a prompt or from standard input."""
    body: dict[str, object] = {
        "name": name,
        "role": role,
        "environment": environment,
        "process": process,
    }
    if keep_grants:
        body["keep_grants"] = True
    body["password"] = read_new_password()
    request = routes.CREATE_USER.request(f"create the user {name}", body=body)
    with shared.cluster() as cluster:
        created = cluster.request(request).value
        print_warnings(cluster, [environment])
    _show_with_warnings(created, shared)


@app.command(name="list")
def list_(*, page: PageOptions = PAGE, shared: CommonOptions = SHARED) -> None:
    """List local users."""
    call = routes.LIST_USERS.request("list users", query=page.query())
    shared.request_and_print(call, columns=("user", "state", "created_at_ms"))


@app.command
def show(name: _Name, *, shared: CommonOptions = SHARED) -> None:
    """Show a user and their roles."""
    shared.request_and_print(routes.GET_USER.request(f"show the user {name}", name))


@app.command
def passwd(
    name: Annotated[str | None, Parameter(help="Name of the user. Default: you.")] = None,
    *,
    shared: CommonOptions = SHARED,
) -> None:
    """Change a password and end the user's sessions.

    To change your own, give the current password first and then the new one.
    """
    with shared.cluster() as cluster:
        caller = cluster.request(WHO_AM_I).value
        is_own = caller["kind"] == "user" and name in (None, caller["name"])
        if name is None and not is_own:
            raise Failure(
                f"{caller['subject']} has no password",
                hint="name the user: molecule user passwd NAME",
                code=ExitCode.WRONG_USAGE,
            )
        user = caller["name"] if name is None else name
        body = {"current_password": read_password("current password")} if is_own else {}
        body["password"] = read_new_password()
        call = routes.SET_PASSWORD.request("change the password", user, body=body)
        _show_with_warnings(cluster.request(call).value, shared)
    if is_own:
        output.print_status(f"your sessions have ended; sign in with: molecule login {user}")


@app.command
def disable(name: _Name, *, shared: CommonOptions = SHARED) -> None:
    """Refuse a user's sign-ins, and end their sessions and API tokens."""
    shared.request_and_print(routes.DISABLE_USER.request(f"disable {name}", name))


@app.command
def enable(name: _Name, *, shared: CommonOptions = SHARED) -> None:
    """Let a disabled user sign in again."""
    shared.request_and_print(routes.ENABLE_USER.request(f"enable {name}", name))


@app.command
def delete(
    name: _Name,
    *,
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Delete a user with their sessions, API tokens and grants."""
    options.confirm(f"Delete the user {name} with their tokens and grants?", assume_yes=yes)
    shared.request_and_print(routes.DELETE_USER.request(f"delete {name}", name))


def _show_with_warnings(user: Mapping[str, Any], shared: CommonOptions) -> None:
    fields = dict(user)
    for warning in fields.pop("warnings", ()):
        output.print_status(f"warning: {warning}")
    output.show(fields, form=shared.output)
