"""Checks that `molecule chaos` runs before it injects any fault.

Invariant: a context marked as production is accepted only with two explicit confirmations,
`--production` and `--cluster`.
"""

import math
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from molecule.chaos import hooks, means
from molecule.chaos.asking import Work
from molecule.chaos.faults import Kind
from molecule.chaos.history import FILE
from molecule.chaos.hooks import Hooks, WrongHooks
from molecule.chaos.means import Means, Members, Option
from molecule.cli import local_files
from molecule.cli.context import Context
from molecule.cli.failures import ExitCode, Failure
from molecule.cli.local import LocalCluster

_NAMES: Final = tuple(kind.value for kind in Kind)
_PRODUCTION: Final = ("prod", "production")


def refused(what: str, *, why: str = "", then: str = "") -> Failure:
    """Return a `Failure` with the exit code for wrong usage."""
    return Failure(what, why=why, then=then, code=ExitCode.WRONG_USAGE)


def allowed(
    context: Context, status: dict[str, Any], *, environment: str, production: bool, named: str
) -> None:
    """Reject a mismatched cluster name, and production unless it is confirmed twice.

    A run counts as production if the context is marked so, or if `environment` is `prod` or
    `production`.
    """
    cluster = str(status.get("cluster", ""))
    if named and named != cluster:
        raise refused(
            f"connected to cluster {cluster}, not {named}",
            why=f"{context.source} points to that cluster",
            then="select the intended cluster with --context",
        )
    if production and named:
        return
    twice = f"to inject faults anyway, pass both --production and --cluster {cluster}"
    if context.is_production:
        raise refused(
            f"the cluster {cluster} is marked as production",
            why=f"`production` is true in {context.source}",
            then=twice,
        )
    if environment in _PRODUCTION:
        raise refused(
            f"the cluster {cluster} appears to be production",
            why=f"--environment is {environment}",
            then=twice,
        )


def minutes(asked: float) -> None:
    """Reject a run duration that is not a positive, finite number of minutes."""
    if not math.isfinite(asked) or asked <= 0:
        raise refused(
            f"--minutes {asked:g} is not a valid duration",
            then="pass a number above 0, such as --minutes 5 or --minutes 0.5",
        )


def deployed(work: Work, shown: dict[str, Any]) -> None:
    """Check that the process is deployed, because otherwise every submission would fail."""
    places = sorted(str(one["environment"]) for one in shown.get("deployments") or ())
    if work.environment not in places:
        raise refused(
            f"{work.process} is not deployed to {work.environment}",
            why=f"it is deployed to {', '.join(places) or 'no environment'}",
            then="choose another --environment, or deploy the process with: molecule apply",
        )


def local_cluster(context: Context) -> LocalCluster | None:
    """Return the local cluster in the context file's folder, if there is one."""
    folder = Path(context.source).resolve().parent
    return LocalCluster.at(folder) if local_files.exists(folder) else None


def read_hooks(context: Context) -> Hooks:
    """Parse the context's chaos hooks, or raise a usage `Failure`."""
    try:
        return hooks.read(context.chaos)
    except WrongHooks as error:
        raise refused(
            f"the context {context.source} has invalid chaos hooks",
            why=str(error),
            then="see the section about hooks in docs/chaos.md",
        ) from None


def here(context: Context, local: LocalCluster | None, *, lose_majority: bool) -> Means:
    """Return the fault injection methods that are available from this machine."""
    running = _running(context, local) if local is not None else frozenset()
    return Means(running, read_hooks(context), lose_majority=lose_majority)


def _running(context: Context, local: LocalCluster) -> frozenset[str]:
    """Return the IDs of the running local nodes that belong to the context's cluster.

    An edited context may point to another cluster whose nodes have the same names.
    """
    ours = [node for node in local.place.nodes if node.url in context.urls]
    if not ours:
        return frozenset()
    worker_nodes = [node for node in local.place.nodes if node.role == "worker"]
    return frozenset(node.id for node in (*ours, *worker_nodes) if local.mark(node) is not None)


def chosen(asked: str, found: Means, members: Members) -> tuple[Kind, ...]:
    """Return the fault kinds in `--faults`, or by default all possible ones.

    Raises `Failure` if a requested kind is unknown or cannot be injected.
    """
    there = {option.kind: option for option in means.options(found, members)}
    if not asked:
        possible = tuple(kind for kind, option in there.items() if option.is_possible)
        if possible:
            return possible
        raise Failure(
            "no fault can be injected from this machine",
            why=_reasons(list(there.values())),
            then=(
                "run this on the machine of a `molecule up` cluster, or configure hooks: see "
                "docs/chaos.md"
            ),
        )
    names = [name.strip() for name in asked.split(",")]
    strange = [name for name in names if name not in _NAMES]
    if strange:
        raise refused(
            f"unknown fault {strange[0]!r}",
            then=f"choose from: {', '.join(_NAMES)}",
        )
    kinds = tuple(dict.fromkeys(Kind(name) for name in names))
    impossible = [there[kind] for kind in kinds if not there[kind].is_possible]
    if impossible:
        raise refused(
            f"{', '.join(option.kind for option in impossible)} cannot be injected from "
            "this machine",
            why=_reasons(impossible),
            then="see: molecule chaos list",
        )
    return kinds


def fresh_folder(out: Path | None, seed: int) -> Path:
    """Create the output folder for a run, rejecting one that already contains a history."""
    folder = out if out is not None else Path(f"chaos-{seed}")
    if (folder / FILE).exists():
        raise refused(
            f"{folder} contains the history of an earlier run",
            then="choose another folder with --out, or move the existing one",
        )
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise refused(
            f"cannot create {folder}",
            why=error.strerror or str(error),
            then="choose another folder with --out",
        ) from None
    return folder


def _reasons(impossible: Sequence[Option]) -> str:
    return "\n".join(f"{option.kind}: {option.why}" for option in impossible)
