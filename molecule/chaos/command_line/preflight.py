"""Checks that `molecule chaos` runs before it injects any fault.

Invariant: a context marked as production is accepted only with two explicit confirmations,
`--production` and `--cluster`.
"""

import math
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from molecule.chaos import fault_selection, user_command_runner
from molecule.chaos.cluster_client import Submission
from molecule.chaos.fault_selection import FaultAvailability, InjectionMethods, Membership
from molecule.chaos.faults import Kind
from molecule.chaos.history.files import FILE
from molecule.chaos.user_command_runner import Hooks, InvalidHooks
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.local import cluster_folder
from molecule.cli.local.local_cluster import LocalCluster
from molecule.client.context_file import Context

_NAMES: Final = tuple(kind.value for kind in Kind)
_PRODUCTION: Final = ("prod", "production")


def usage_failure(what: str, *, why: str = "", hint: str = "") -> Failure:
    """Return a `Failure` with the exit code for wrong usage."""
    return Failure(what, why=why, hint=hint, code=ExitCode.WRONG_USAGE)


def check_allowed(
    context: Context,
    status: Mapping[str, Any],
    *,
    environment: str,
    production: bool,
    confirmed_name: str,
) -> None:
    """Reject a mismatched cluster name, and production unless it is confirmed twice.

    A run counts as production if the context is marked so, or if `environment` is `prod` or
    `production`.
    """
    cluster = str(status.get("cluster", ""))
    if confirmed_name and confirmed_name != cluster:
        raise usage_failure(
            f"connected to cluster {cluster}, not {confirmed_name}",
            why=f"{context.source} points to that cluster",
            hint="select the intended cluster with --context",
        )
    if production and confirmed_name:
        return
    confirmation_hint = f"to inject faults anyway, pass both --production and --cluster {cluster}"
    if context.is_production:
        raise usage_failure(
            f"the cluster {cluster} is marked as production",
            why=f"`production` is true in {context.source}",
            hint=confirmation_hint,
        )
    if environment in _PRODUCTION:
        raise usage_failure(
            f"the cluster {cluster} appears to be production",
            why=f"--environment is {environment}",
            hint=confirmation_hint,
        )


def check_minutes(duration: float) -> None:
    """Reject a run duration that is not a positive, finite number of minutes."""
    if not math.isfinite(duration) or duration <= 0:
        raise usage_failure(
            f"--minutes {duration:g} is not a valid duration",
            hint="pass a number above 0, such as --minutes 5 or --minutes 0.5",
        )


def check_deployed(work: Submission, process_view: Mapping[str, Any]) -> None:
    """Check that the process is deployed, because otherwise every submission would fail."""
    environments = sorted(
        str(deployment["environment"]) for deployment in process_view.get("deployments") or ()
    )
    if work.environment not in environments:
        raise usage_failure(
            f"{work.process} is not deployed to {work.environment}",
            why=f"it is deployed to {', '.join(environments) or 'no environment'}",
            hint="choose another --environment, or deploy the process with: molecule apply",
        )


def local_cluster(context: Context) -> LocalCluster | None:
    """Return the local cluster in the context file's folder, if there is one."""
    folder = Path(context.source).resolve().parent
    return LocalCluster.at(folder) if cluster_folder.exists(folder) else None


def read_hooks(context: Context) -> Hooks:
    """Parse the context's chaos hooks, or raise a usage `Failure`."""
    try:
        return user_command_runner.parse(context.chaos)
    except InvalidHooks as error:
        raise usage_failure(
            f"the context {context.source} has invalid chaos hooks",
            why=str(error),
            hint="see the section about hooks in docs/chaos.md",
        ) from None


def available_injectors(
    context: Context, local: LocalCluster | None, *, lose_majority: bool
) -> InjectionMethods:
    """Return the fault injection methods that are available from this machine."""
    running = _running_nodes(context, local) if local is not None else frozenset()
    return InjectionMethods(running, read_hooks(context), lose_majority=lose_majority)


def _running_nodes(context: Context, local: LocalCluster) -> frozenset[str]:
    """Return the IDs of the running local nodes that belong to the context's cluster.

    An edited context may point to another cluster whose nodes have the same names.
    """
    ours = [node for node in local.files.nodes if node.url in context.urls]
    if not ours:
        return frozenset()
    worker_nodes = [node for node in local.files.nodes if node.role == "worker"]
    return frozenset(
        node.id for node in (*ours, *worker_nodes) if local.running_supervisor(node) is not None
    )


def select_faults(
    requested: str, capabilities: InjectionMethods, members: Membership
) -> tuple[Kind, ...]:
    """Return the fault kinds in `--faults`, or by default all possible ones.

    Raises `Failure` if a requested kind is unknown or cannot be injected.
    """
    by_kind = {
        option.kind: option for option in fault_selection.list_availability(capabilities, members)
    }
    if not requested:
        possible = tuple(kind for kind, option in by_kind.items() if option.is_possible)
        if possible:
            return possible
        raise Failure(
            "no fault can be injected from this machine",
            why=_reasons(list(by_kind.values())),
            hint=(
                "run this on the machine of a `molecule up` cluster, or configure hooks: see "
                "docs/chaos.md"
            ),
        )
    names = [name.strip() for name in requested.split(",")]
    unknown = [name for name in names if name not in _NAMES]
    if unknown:
        raise usage_failure(
            f"unknown fault {unknown[0]!r}",
            hint=f"choose from: {', '.join(_NAMES)}",
        )
    kinds = tuple(dict.fromkeys(Kind(name) for name in names))
    impossible = [by_kind[kind] for kind in kinds if not by_kind[kind].is_possible]
    if impossible:
        raise usage_failure(
            f"{', '.join(option.kind for option in impossible)} cannot be injected from "
            "this machine",
            why=_reasons(impossible),
            hint="see: molecule chaos list",
        )
    return kinds


def create_output_folder(out: Path | None, default: str) -> Path:
    """Create the output folder for a run, rejecting one that already contains a history."""
    folder = out if out is not None else Path(default)
    if (folder / FILE).exists():
        raise usage_failure(
            f"{folder} contains the history of an earlier run",
            hint="choose another folder with --out, or move the existing one",
        )
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise usage_failure(
            f"cannot create {folder}",
            why=error.strerror or str(error),
            hint="choose another folder with --out",
        ) from None
    return folder


def _reasons(impossible: Sequence[FaultAvailability]) -> str:
    return "\n".join(f"{option.kind}: {option.why}" for option in impossible)
