"""The `molecule route` commands: inspect and test notification routes."""

from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import Failure
from molecule.cli.client.options import SHARED, CommonOptions, non_empty
from molecule.client import routes

app = App(name="route", help="Inspect and test notification routes.")

_COLUMNS: Final = ("environment", "route", "by", "connection", "alerts", "last_told_at_ms")
_TEST_COLUMNS: Final = ("node", "result", "duration_us", "seen", "error_code", "error")
_Environment = Annotated[str, Parameter(help="Environment of the route. Default: dev.")]
_Route = Annotated[str, Parameter(help="Name of the notification route.")]


@app.command(name="list")
def list_(
    *,
    environment: Annotated[str, Parameter(help="Show only routes in this environment.")] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """List the notification routes of all environments."""
    query = non_empty(environment=environment)
    call = routes.LIST_NOTIFICATION_ROUTES.request("list routes", query=query)
    shared.request_and_print(call, columns=_COLUMNS)


@app.command
def show(
    route: _Route, *, environment: _Environment = "dev", shared: CommonOptions = SHARED
) -> None:
    """Show which notifications a route receives and how it delivers them."""
    call = routes.GET_NOTIFICATION_ROUTE.request(f"show {route}", environment, route)
    shared.request_and_print(call)


@app.command(name="test")
def send_test(
    route: _Route, *, environment: _Environment = "dev", shared: CommonOptions = SHARED
) -> None:
    """Send a test notification through a route.

    Exits with 1 if it could not be delivered.
    """
    call = routes.TEST_NOTIFICATION_ROUTE.request(f"test {route}", environment, route, body={})
    answer = shared.request(call)
    output.show(answer, form=shared.output, columns=_TEST_COLUMNS)
    if not any(each["result"] == "ok" for each in answer["items"]):
        raise Failure(
            f"route {route} could not deliver the test notification",
            hint="fix the errors shown above, then test again",
        )
