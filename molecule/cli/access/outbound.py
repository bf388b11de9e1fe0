"""The `molecule environment outbound` commands: restrict what an environment may connect to."""

from dataclasses import asdict, dataclass
from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli.access.environment import EnvironmentName
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.client import routes

app = App(name="outbound", help="Restrict the hosts, ports and files that an environment may use.")


def _option(name: str, description: str) -> Parameter:
    return Parameter(name=name, help=f"{description} Can be repeated.", negative=())


@Parameter(name="*")
@dataclass(frozen=True, kw_only=True)
class Entries:
    """The options that name entries of a list."""

    hosts: Annotated[
        tuple[str, ...], _option("--host", "Host name, `*.DOMAIN`, IP address or CIDR range.")
    ] = ()
    ports: Annotated[
        tuple[str, ...], _option("--port", "Port or range. A list without ports allows all.")
    ] = ()
    file_roots: Annotated[
        tuple[str, ...], _option("--file-root", "Absolute path of a folder or file on the nodes.")
    ] = ()
    secrets: Annotated[
        tuple[str, ...], _option("--secret", "Pattern of secret references, such as `env:SHOP_*`.")
    ] = ()
    connectors: Annotated[
        tuple[str, ...], _option("--connector", "Extension connector to allow without checks.")
    ] = ()
    sites: Annotated[
        tuple[str, ...], _option("--to-site", "Site or pattern for `site.send`, or `hub`.")
    ] = ()


NO_ENTRIES: Final = Entries()


@app.command
def show(environment: EnvironmentName, *, shared: CommonOptions = SHARED) -> None:
    """Show an environment's allow list and grants."""
    shared.request_and_print(routes.GET_ALLOW_LIST.request("show the allow list", environment))


@app.command(name="set")
def set_(
    environment: EnvironmentName, *, entries: Entries = NO_ENTRIES, shared: CommonOptions = SHARED
) -> None:
    """Replace an environment's allow list. Everything that is not listed is refused."""
    call = routes.SET_ALLOW_LIST.request("set the allow list", environment, body=asdict(entries))
    shared.request_and_print(call)


@app.command
def allow(
    environment: EnvironmentName, *, entries: Entries = NO_ENTRIES, shared: CommonOptions = SHARED
) -> None:
    """Add entries to an environment's allow list or, without one, to its grants."""
    shared.request_and_print(
        routes.EXTEND_ALLOW_LIST.request("extend the allow list", environment, body=asdict(entries))
    )


@app.command
def clear(environment: EnvironmentName, *, shared: CommonOptions = SHARED) -> None:
    """Remove an environment's allow list, and every grant that it does not use."""
    shared.request_and_print(routes.CLEAR_ALLOW_LIST.request("clear the allow list", environment))
