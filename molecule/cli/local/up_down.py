"""The `molecule up` and `molecule down` commands, implemented by `local_cluster`."""

import asyncio
import os
import re
import shlex
from pathlib import Path
from typing import Annotated, Final, Literal

from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.local import cluster_folder, local_cluster
from molecule.cli.local.local_cluster import LocalClusterError, NodesNotStarted
from molecule.client import context_file
from molecule.config import NODE_NAME

FOLDER: Final = Path(".molecule")
"""The default cluster folder, where other commands find the context automatically."""

_DEFAULT_NODES: Final = 3
_VOTER_COUNTS: Final = (1, 3, 5, 7)
_PORTS: Final = range(1, 65_536)


def up(
    *,
    folder: Annotated[
        Path,
        Parameter(
            help=(
                "Folder for the cluster's certificates and data. An existing cluster there "
                "is resumed. Default: .molecule"
            )
        ),
    ] = FOLDER,
    nodes: Annotated[
        int | None, Parameter(help="Number of voters in a new cluster: 1, 3 (default), 5 or 7.")
    ] = None,
    worker_nodes: Annotated[
        int,
        Parameter(
            help="Number of additional non-voting worker nodes in a new cluster. Default: 0."
        ),
    ] = 0,
    witness: Annotated[
        bool,
        Parameter(help="Make the last voter of a new cluster a witness, which runs no work."),
    ] = False,
    hub: Annotated[
        bool, Parameter(help="Make the cluster a hub, with one port for site links per voter.")
    ] = False,
    name: Annotated[str | None, Parameter(help="Name of a new cluster. Default: local.")] = None,
    first_port: Annotated[
        int | None,
        Parameter(
            help="First of the consecutive ports that a new cluster uses. Default: any free ports."
        ),
    ] = None,
    timing_profile: Annotated[
        Literal["normal", "relaxed"],
        Parameter(
            help=(
                "Timing profile of a new cluster. `relaxed` makes all timeouts four times "
                "longer, for slow machines."
            )
        ),
    ] = "normal",
    without: Annotated[
        str,
        Parameter(
            help=(
                "Nodes to leave stopped (comma-separated), such as `n1`. Use it to replace a "
                "broken node."
            )
        ),
    ] = "",
) -> None:
    """Start a local cluster in the background."""
    _validate_options(nodes, worker_nodes, first_port, hub=hub, name=name)
    if name and cluster_folder.exists(folder):
        output.print_status(
            f"--name is ignored because a cluster already exists in {folder}; its "
            "settings are in each node's config.yaml"
        )
    if witness and nodes == 1:
        raise Failure(
            "a witness runs no work, so it cannot be the only voter",
            hint="leave out --nodes to get two full voters and a witness",
            code=ExitCode.WRONG_USAGE,
        )
    if witness and cluster_folder.exists(folder):
        output.print_status(
            f"--witness is ignored because a cluster already exists in {folder}; each node's "
            "config.yaml says whether it is a witness"
        )
    if nodes is not None and cluster_folder.exists(folder):
        output.print_status(
            f"--nodes is ignored because a cluster already exists in {folder}; add nodes with "
            "`molecule cluster join`"
        )
    if first_port is not None and cluster_folder.exists(folder):
        output.print_status(
            f"--first-port is ignored because a cluster already exists in {folder}; its "
            "ports are set in each node's config.yaml"
        )
    try:
        asyncio.run(
            local_cluster.up(
                folder,
                nodes=nodes or _DEFAULT_NODES,
                worker_nodes=worker_nodes,
                witness=witness,
                hub=hub,
                name=name or "local",
                first_port=first_port,
                timing_profile=timing_profile,
                without=tuple(filter(None, without.split(","))),
                report=output.print_status,
            )
        )
    except NodesNotStarted as error:
        raise _partial_failure(error, folder) from None
    except LocalClusterError as error:
        raise _failure("the cluster did not start", str(error)) from None
    except OSError as error:
        why = f"{error.filename or folder}: {error.strerror or error}"
        raise _failure("the cluster did not start", why) from None
    context = shlex.quote(str(folder / "context.json"))
    option = "" if folder == FOLDER else f" --context {context}"
    output.print_status(f"open the console with: molecule console{option}")


def down(
    *,
    folder: Annotated[
        Path | None,
        Parameter(
            help=(
                "Folder of the cluster, as passed to `molecule up`. Default: the nearest "
                ".molecule in this or a parent directory."
            )
        ),
    ] = None,
) -> None:
    """Stop the local cluster and keep its data."""
    if folder is None:
        folder = _nearest_folder()
        _require_selected(folder)
    try:
        asyncio.run(local_cluster.down(folder, report=output.print_status))
    except LocalClusterError as error:
        raise _failure("cannot stop the cluster", str(error)) from None


def _require_selected(folder: Path) -> None:
    """Refuse to stop a cluster while a variable sends the other commands to a different one."""
    variables = (context_file.CONTEXT_VARIABLE, context_file.URL_VARIABLE)
    if not any(name in os.environ for name in variables) or not cluster_folder.exists(folder):
        return
    selected = context_file.find(None, start=Path.cwd())
    if not set(selected.urls) <= set(context_file.load(folder / "context.json").urls):
        raise Failure(
            "cannot stop the cluster",
            why=f"{' or '.join(variables)} selects another cluster than the one in {folder}",
            hint="name the cluster to stop with --folder",
            code=ExitCode.WRONG_USAGE,
        )


def _nearest_folder() -> Path:
    """Return the folder in which other commands find their context, from here upwards."""
    for folder in (FOLDER, *(parent / FOLDER for parent in Path.cwd().parents)):
        # The context of a remote cluster hides a local cluster further up.
        if cluster_folder.exists(folder) or (folder / "context.json").is_file():
            return folder
    return FOLDER


def _validate_options(
    nodes: int | None, worker_nodes: int, first_port: int | None, *, hub: bool, name: str | None
) -> None:
    """Validate options before creating files, so that no misconfigured cluster is left behind."""
    count = _DEFAULT_NODES if nodes is None else nodes
    last_port = (first_port or 1) + 2 * (count + worker_nodes) + (count if hub else 0) - 1
    if count not in _VOTER_COUNTS:
        wrong = (
            f"invalid value {nodes} for --nodes",
            "use 1, 3, 5 or 7: an even number of voters adds no fault tolerance",
        )
    elif name is not None and not re.fullmatch(NODE_NAME, name):
        wrong = f"invalid value {name} for --name", "use lowercase letters, digits and hyphens"
    elif worker_nodes < 0:
        wrong = f"invalid value {worker_nodes} for --worker-nodes", "use 0 or more"
    elif first_port is not None and (first_port not in _PORTS or last_port not in _PORTS):
        wrong = (
            f"invalid value {first_port} for --first-port",
            f"each node needs two ports, and all ports must be between 1 and {_PORTS[-1]}",
        )
    else:
        return
    raise Failure(wrong[0], hint=wrong[1], code=ExitCode.WRONG_USAGE)


def _partial_failure(error: NodesNotStarted, folder: Path) -> Failure:
    what = f"{', '.join(error.failed)} did not start"
    option = "" if folder == FOLDER else f" --folder {shlex.quote(str(folder))}"
    hint = f"fix the problem, then start the missing nodes: molecule up{option}"
    if error.running:
        work = "accepts work" if error.accepts_work else "needs more voters to accept work"
        what += f"; the cluster keeps running on {', '.join(error.running)}, and {work}"
        hint += f"\nor stop the others: molecule down{option}"
    if error.accepts_work:
        hint += (
            "\nor, if its data cannot be repaired, remove the node: "
            f"molecule cluster leave {error.failed[0]} --dead"
        )
    return Failure(what, why=str(error), hint=hint)


def _failure(what: str, why: str) -> Failure:
    return Failure(what, why=why, hint="fix the problem and retry the command")
