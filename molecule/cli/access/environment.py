"""The `molecule environment` commands: inspect environments and set their policies."""

from typing import Annotated, Final
from urllib.parse import quote

from cyclopts import App, Parameter

from molecule.cli.client.api_client import ApiRequest
from molecule.cli.client.options import PAGE, SHARED, CommonOptions, PageOptions

app = App(name="environment", help="Inspect environments and set their policies.")

# Each policy has its own module, which is imported only when its command runs.
_POLICIES: Final[tuple[tuple[str, str, str], ...]] = (
    # (command, "module:function or app", help)
    ("outbound", "molecule.cli.access.outbound:app", "Restrict the hosts, ports and files in use."),
    ("encryption", "molecule.cli.access.encryption:app", "Encrypt an environment's data on disk."),
)
for _name, _place, _help in _POLICIES:
    app.command(_place, name=_name, help=_help)

_COLUMNS: Final = ("environment", "processes", "applied_at_ms", "applied_by")
EnvironmentName = Annotated[str, Parameter(help="Name of the environment.")]


def environment_path(environment: str) -> str:
    """Return the REST path of an environment, under which its policies are served."""
    return f"/api/v1/environments/{quote(environment, safe='')}"


@app.command(name="list")
def list_(*, page: PageOptions = PAGE, shared: CommonOptions = SHARED) -> None:
    """List the environments."""
    request = ApiRequest("list environments", "GET", "/api/v1/environments", query=page.query())
    shared.request_and_print(request, columns=_COLUMNS)


@app.command
def show(environment: EnvironmentName, *, shared: CommonOptions = SHARED) -> None:
    """Show an environment."""
    shared.request_and_print(
        ApiRequest(f"show {environment}", "GET", environment_path(environment))
    )
