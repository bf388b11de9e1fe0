"""The `molecule scim` commands: show what the identity provider has provisioned."""

from cyclopts import App

from molecule.cli.client import output
from molecule.cli.client.options import PAGE, SHARED, CommonOptions, PageOptions
from molecule.client import routes

app = App(name="scim", help="Show the users and groups provisioned through SCIM.")


@app.command
def status(*, shared: CommonOptions = SHARED) -> None:
    """Count the provisioned users and groups, and name users whom SCIM cannot deactivate."""
    view = shared.request(routes.GET_SCIM_STATUS.request("show the SCIM status"))
    output.show(view, form=shared.output)
    if view["users"] and view["unmatched_users"]:
        output.print_status(
            "warning: SCIM cannot deactivate the unmatched users; make the provider's `userName` "
            "equal to the name under which they sign in (see `oidc.username_claim`)"
        )
    if view.get("withheld_grants"):
        output.print_status(
            "warning: the withheld grants are older than their users; if one is meant for its "
            "user, make it again with `molecule role grant`"
        )


@app.command
def users(*, page: PageOptions = PAGE, shared: CommonOptions = SHARED) -> None:
    """List the provisioned users with their groups."""
    call = routes.LIST_SCIM_USERS.request("list provisioned users", query=page.query())
    shared.request_and_print(call, columns=("user", "state", "groups", "id"))
