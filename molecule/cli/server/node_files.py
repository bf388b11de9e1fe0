"""Build a server's configuration folder from its options and the cluster's shared settings."""

import ipaddress
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any, Final

import yaml
from cyclopts import Parameter

from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.install import new_cluster_files
from molecule.cli.install.new_cluster_files import CONFIG, HEALTH_PORT
from molecule.cli.local import ca_files, cluster_folder, serve
from molecule.cli.server import machine
from molecule.config import NodeConfig
from molecule.model.errors import InvalidConfig
from molecule.model.naming.locations import DEFAULT_LOCATION
from molecule.support import shared_config
from molecule.support.shared_config import (
    ADMIN_DIGEST,
    ADMIN_TOKEN,
    CA,
    CA_KEY,
    MASTER_KEY,
    SharedConfig,
)

_RESERVED: Final = shared_config.GENERATED_SETTINGS | {"cluster", "ca_key", "share_keys"}


@Parameter(name="*")
@dataclass(frozen=True, slots=True, kw_only=True)
class ServerOptions:
    """The options that describe this server."""

    host: str
    """Host name or IP address at which the other nodes reach this server."""
    id_: Annotated[str, Parameter(name="--id")] = ""
    """Name of the node. Default: the first part of --host."""
    location: str = DEFAULT_LOCATION
    """Data centre of the node. A node that joins from a second one is a standby. Default: primary.
    """
    settings: Path | None = None
    """YAML file with node settings. Files that it names by relative path are copied."""
    behind_nat: bool = False
    """Accept a --host that is not an address of this machine."""
    timeout: str = "10m"
    """How long to wait for the node to be ready. Default: 10m."""

    @property
    def node(self) -> str:
        try:
            address = ipaddress.ip_address(self.host)
        except ValueError:
            return self.id_ or self.host.partition(".")[0].lower()
        return self.id_ or f"n-{re.sub('[.:]+', '-', str(address)).strip('-')}"

    @property
    def url_host(self) -> str:
        return f"[{self.host}]" if ":" in self.host else self.host

    @property
    def certificate_names(self) -> tuple[str, ...]:
        return (self.host, "localhost", "127.0.0.1")

    def read_settings(self) -> SharedConfig:
        """Return the content of `--settings`, with the files that it names."""
        if self.settings is None:
            return SharedConfig()
        settings = serve.parse_file(self.settings)
        if reserved := sorted(settings.keys() & _RESERVED):
            raise Failure(
                f"{self.settings} sets {', '.join(reserved)}, which this command sets itself",
                hint=f"remove that from the file; you can edit {machine.CONFIG_FILE} afterwards",
                code=ExitCode.WRONG_USAGE,
            )
        return shared_config.collect(settings, self.settings.absolute().parent)


def new_cluster(name: str) -> SharedConfig:
    """Return the settings of a new cluster and its master key. `write_first` adds the CA."""
    keys = {"master_key": f"file:{MASTER_KEY}", "ca_key": CA_KEY, "share_keys": True}
    return SharedConfig({"cluster": name, **keys}, {MASTER_KEY: cluster_folder.new_master_key()})


def for_server(shared: SharedConfig, server: ServerOptions, **membership: Any) -> SharedConfig:
    """Add the settings that differ between servers. `membership` has the node's role and peers."""
    own = {
        "id": server.node,
        "location": server.location,
        "data": str(machine.DATA),
        **membership,
        **new_cluster_files.standard_settings(
            server.url_host, is_hub=shared.settings.get("hub") is not None
        ),
    }
    if membership.get("role") == "worker":
        own["health_listen"] = f"{own['http_listen'].rpartition(':')[0]}:{HEALTH_PORT}"
        for name in ("http", "http_listen", "rpc_listen", "http_tls"):
            del own[name]
    return SharedConfig(own).overridden_by(shared)


def validate(node: SharedConfig, server: ServerOptions) -> NodeConfig:
    try:
        return serve.node_config(node.settings, {}, source=str(server.settings or "options"))
    except InvalidConfig as error:
        raise Failure(
            "the node's settings are invalid", why=error.message, code=ExitCode.WRONG_USAGE
        ) from None


def write(folder: Path, node: SharedConfig) -> NodeConfig:
    """Write the files and the configuration file, and return the loaded configuration."""
    files = node.files | {CONFIG: yaml.safe_dump(node.settings, sort_keys=False)}
    for name, content in files.items():
        path = folder / Path(name).name
        path.touch(mode=0o600)
        path.write_text(content, encoding="utf-8")
    return serve.load_config(folder / CONFIG, {})


def has_admin_token(node: SharedConfig) -> bool:
    token = node.files.get(ADMIN_TOKEN, "").strip()
    return cluster_folder.digest_of(token) == node.files.get(ADMIN_DIGEST, "").strip()


def write_first(folder: Path, node: SharedConfig, server: ServerOptions) -> NodeConfig:
    """Write the files of a cluster's first node, with a new CA and admin token if it lacks them."""
    if not has_admin_token(node):
        token = cluster_folder.new_token()
        files = {ADMIN_TOKEN: f"{token}\n", ADMIN_DIGEST: cluster_folder.digest_of(token)}
        node = node.overridden_by(SharedConfig(files=files))
    config = write(folder, node)
    if CA_KEY not in node.files:
        ca_files.create_ca(config.cluster, folder)
    subject = ca_files.CertificateSubject(config.cluster, config.id, server.certificate_names)
    ca_files.issue_new(ca_files.load_ca(folder / CA, folder / CA_KEY), subject, folder)
    return config
