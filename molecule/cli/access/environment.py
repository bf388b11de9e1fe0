"""The `molecule environment` commands: inspect environments and set their policies."""

from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli.client import output
from molecule.cli.client.api_client import ApiRequest
from molecule.cli.client.options import PAGE, SHARED, CommonOptions, PageOptions
from molecule.client import routes

app = App(name="environment", help="Inspect environments and set their policies.")

# Each policy has its own module, which is imported only when its command runs.
_POLICIES: Final[tuple[tuple[str, str, str], ...]] = (
    # (command, "module:function or app", help)
    ("quota", "molecule.cli.access.tenant_policies:quota", "Limit the use of the cluster."),
    ("promotion", "molecule.cli.access.tenant_policies:promotion", "Set conditions for deploying."),
    ("outbound", "molecule.cli.access.outbound:app", "Restrict the hosts, ports and files in use."),
    ("encryption", "molecule.cli.access.encryption:app", "Encrypt an environment's data on disk."),
)
for _name, _place, _help in _POLICIES:
    app.command(_place, name=_name, help=_help)

_COLUMNS: Final = ("environment", "processes", "usage", "promotion_rule", "applied_at_ms")
EnvironmentName = Annotated[str, Parameter(help="Name of the environment.")]


@app.command(name="list")
def list_(*, page: PageOptions = PAGE, shared: CommonOptions = SHARED) -> None:
    """List the environments."""
    request = routes.LIST_ENVIRONMENTS.request("list environments", query=page.query())
    shared.request_and_print(request, columns=_COLUMNS)


@app.command
def show(environment: EnvironmentName, *, shared: CommonOptions = SHARED) -> None:
    """Show an environment's usage, quotas and promotion rule."""
    print_environment(routes.GET_ENVIRONMENT.request(f"show {environment}", environment), shared)


def print_environment(request: ApiRequest, shared: CommonOptions) -> None:
    """Send a request that returns an environment, and print its usage against its quotas."""
    view = dict(shared.request(request))
    if shared.output == "table":
        usage, quota, per_ms = view.pop("usage"), view.pop("quota"), view.pop("rate_per_ms")
        for name, amount in usage.items():
            limit = output.format_value(f"{name}_max", quota[name])
            text = f"{output.format_value(name, amount)} of {limit}" if quota[name] else ""
            if name == "rate":
                view[name] = text and f"{text} per {output.format_value('per_ms', per_ms)}"
            else:
                view[name.removesuffix("_bytes")] = text or output.format_value(name, amount)
    output.show(view, form=shared.output)
