"""Declare the destinations of an `sql` connection."""

from collections.abc import Iterator
from typing import Final

from molecule.component.config import Config
from molecule.component.network import Network, of_url, optional_text
from molecule.connectors.sql.dialects.base import DEFAULT_PORTS
from molecule.model.settings.outbound_list import MACHINE_IDENTITY, Destination

_SQLITE: Final = "sqlite:///"


def _destinations(settings: Config) -> Iterator[Destination | str]:
    url = settings.text("url")
    yield Destination("file", url.removeprefix(_SQLITE)) if url.startswith(_SQLITE) else url
    if optional_text(settings, "login") in ("kerberos", "entra_managed_identity"):
        yield Destination("secret", MACHINE_IDENTITY)
    if wallet := optional_text(settings, "wallet"):
        yield Destination("file", f"{wallet}/ewallet.pem")


def _discovered(settings: Config) -> Iterator[str]:
    server = of_url(settings.text("url"), DEFAULT_PORTS)
    if server.name and not server.port:
        yield f"UDP port 1434 of {server.name}, and the TCP port of its named instance"
    if login := optional_text(settings, "login"):
        yield "the domain's Kerberos servers" if login == "kerberos" else "Microsoft Entra ID"


NETWORK: Final = Network(
    find=_destinations,
    store=("url",),
    ports=DEFAULT_PORTS,
    discovers=_discovered,
    negotiated_tls={
        "mariadb": "mysql",
        "mysql": "mysql",
        "postgres": "postgresql",
        "postgresql": "postgresql",
        "sqlserver": "sqlserver",
    },
)
