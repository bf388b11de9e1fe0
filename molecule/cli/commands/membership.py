"""The `molecule cluster create`, `join` and `leave` commands, which manage node files."""

import asyncio
from pathlib import Path
from typing import Annotated

from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions, confirm, parse_duration_ms
from molecule.cli.commands.node import drain_until_empty
from molecule.cli.install import join_options, new_cluster_files, node_enrollment
from molecule.cli.local import cluster_folder, local_cluster
from molecule.cli.local.local_cluster import LocalClusterError
from molecule.cli.local.up_down import FOLDER
from molecule.client import routes
from molecule.model.errors import InvalidConfig
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.naming.locations import DEFAULT_LOCATION


def create(
    folder: Annotated[Path, Parameter(help="Folder to create for the cluster's files.")],
    *,
    node: Annotated[
        tuple[str, ...],
        Parameter(
            help=(
                "A voter as NAME=HOST, where HOST is how the other nodes reach it. Repeat for "
                "each of the 1, 3, 5 or 7 voters."
            )
        ),
    ],
    witness: Annotated[
        tuple[str, ...],
        Parameter(help="A voter that runs no work, as NAME=HOST. Use it in place of one --node."),
    ] = (),
    hub: Annotated[
        bool, Parameter(help="Make the cluster a hub, which accepts site links on port 7444.")
    ] = False,
    hub_public: Annotated[
        tuple[str, ...],
        Parameter(
            help=(
                "HOST:PORT that sites dial instead of the voters, such as a load balancer. "
                "Implies --hub. Can be repeated."
            )
        ),
    ] = (),
    name: Annotated[str, Parameter(help="Name of the cluster. Default: molecule.")] = "molecule",
    data: Annotated[
        str, Parameter(help="Data directory on each machine. Default: /var/lib/molecule")
    ] = "/var/lib/molecule",
    days: Annotated[
        int, Parameter(help="Validity of the node certificates in days. Default: 365.")
    ] = 365,
    if_missing: Annotated[
        bool, Parameter(help="Do nothing if FOLDER already contains the files of a cluster.")
    ] = False,
) -> None:
    """Generate the files for a new cluster whose nodes run on separate machines."""
    if if_missing and (folder / cluster_folder.CONTEXT_FILE).exists():
        output.print_status(f"{folder} already exists")
        return
    witnesses = dict(map(new_cluster_files.parse_node_host, witness))
    hosts = dict(map(new_cluster_files.parse_node_host, node)) | witnesses
    options = "--node and --witness name" if witness else "--node names"
    if len(hosts) != len(node) + len(witness) or len(hosts) not in new_cluster_files.VOTERS:
        raise Failure(
            f"create: {options} {len(hosts)} distinct nodes",
            hint=(
                "list 1, 3, 5 or 7 nodes, each once: an even number of voters adds no fault "
                "tolerance"
            ),
            code=ExitCode.WRONG_USAGE,
        )
    for address in hub_public:
        new_cluster_files.check_public_address(address)
    try:
        new_cluster_files.create_bundles(
            folder,
            cluster=name,
            hosts=hosts,
            data=data,
            days=days,
            witnesses=witnesses,
            hub_public=hub_public if hub or hub_public else None,
        )
    except OSError as error:
        why = f"{error.filename}: {error.strerror}"
        raise Failure(
            "cannot create the cluster files",
            why=why,
            hint="choose a folder that does not exist yet",
        ) from None
    output.print_status(
        f"copy each {folder}/NODE to its machine, and keep the rest of {folder} off the nodes"
    )


def join(
    address: Annotated[str, Parameter(help="HTTPS address of a node that has `ca_key`.")],
    *,
    token: join_options.Token,
    id_: join_options.NodeName = "",
    folder: join_options.Folder = FOLDER,
    host: join_options.Host = "127.0.0.1",
    first_port: join_options.FirstPort = None,
    witness: join_options.Witness = False,
    location: join_options.Location = DEFAULT_LOCATION,
    start: Annotated[
        bool, Parameter(help="Start the node and wait until it has joined (default).")
    ] = True,
    reason: Annotated[str, Parameter(help="Reason, recorded in the audit log.")] = "",
) -> None:
    """Add a new node on this machine to the cluster at ADDRESS."""
    join_token = join_options.read_token(token)
    new_node = join_options.plan_node(
        folder, name=id_, host=host, first_port=first_port, witness=witness, location=location
    )
    node_enrollment.enroll_node(
        address, join_token, node=new_node, folder=folder.resolve(), reason=reason
    )
    output.print_status(f"{new_node.id} was admitted; its files are in {new_node.folder}")
    if not start:
        output.print_status(f"start it with: molecule serve --config {new_node.config}")
        return
    try:
        asyncio.run(
            local_cluster.start_joined_node(
                folder.resolve(), new_node.id, report=output.print_status
            )
        )
    except LocalClusterError as error:
        raise Failure(
            "the node has not finished joining", why=str(error), hint="check the node's log"
        ) from None


def leave(
    node: Annotated[str, Parameter(help="Name of the node to remove.")],
    *,
    dead: Annotated[
        bool,
        Parameter(help="Remove a node that is lost for good or never joined, without draining it."),
    ] = False,
    timeout: Annotated[
        str, Parameter(help="Timeout for the drain, as in `molecule node drain`. Default: 60s.")
    ] = "60s",
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    folder: Annotated[
        Path,
        Parameter(
            help=(
                "Folder of a `molecule up` cluster. If the node is in it, it is also stopped. "
                "Default: .molecule"
            )
        ),
    ] = FOLDER,
    shared: CommonOptions = SHARED,
) -> None:
    """Remove a node from the cluster permanently, after draining its work."""
    confirm(f"Remove {node} from the cluster permanently?", assume_yes=yes)
    timeout_ms = parse_duration_ms(timeout, "--timeout")
    with shared.cluster() as cluster:
        if not dead:
            drain_until_empty(cluster, node, timeout_ms=timeout_ms)
        call = routes.REMOVE_NODE.request(f"remove {node}", node, body={"dead": dead})
        response = cluster.request(call)
        # With --site, the context is the hub's, and the hub may have a node of the same name.
        is_local = shared.site in (None, HUB) and _is_same_cluster(
            cluster.context.ca, folder.resolve()
        )
    output.show(response.value, form=shared.output)
    if is_local and asyncio.run(local_cluster.remove_node(folder.resolve(), node)):
        output.print_status(f"{node} was removed from the cluster and stopped; its files are kept")
    else:
        output.print_status(
            f"{node} was removed from the cluster; stop it, and do not reuse its data directory"
        )


def _is_same_cluster(ca: Path, folder: Path) -> bool:
    """Return whether the local nodes in `folder` belong to the cluster with this CA.

    An unrelated local cluster has nodes with the same names.
    """
    if not cluster_folder.exists(folder):
        return False
    try:
        return node_enrollment.folder_matches_ca(folder, ca.read_bytes())
    except OSError, InvalidConfig:
        return False
