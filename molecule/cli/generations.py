"""The `molecule cluster backup` command, and `held` and `release` for use after a restore."""

import asyncio
from typing import Annotated, Any, Final, Literal

import httpx2
import orjson
from cyclopts import Parameter

from molecule.cli import output
from molecule.cli.calls import Call, Cluster
from molecule.cli.failures import Failure
from molecule.cli.many import going_on
from molecule.cli.options import SHARED, Shared, milliseconds
from molecule.cli.waiting import NotInTime, until

_BACKUP: Final = "/api/v1/cluster/backup"
_SHOW: Final = Call("show the last backup", "GET", _BACKUP)
_PAUSE_S: Final = 0.5
_IDLE_LOOKS_MAX: Final = 60
"""Polls without a running backup before it counts as failed. Each node reports only on itself, and
several nodes may share one address.
"""
_LOOK_S: Final = 5.0
_COLUMNS: Final = ("environment", "process", "count", "trigger", "missed")


def backup(
    *,
    last: Annotated[
        bool, Parameter(help="Show the most recent backup instead of taking a new one.")
    ] = False,
    timeout: Annotated[
        str, Parameter(help="How long to wait for the backup to finish. Default: 1h.")
    ] = "1h",
    shared: Shared = SHARED,
) -> None:
    """Take a backup now and store it where the nodes' `backup` setting specifies."""
    within_s = milliseconds(timeout, "--timeout") / 1000
    with shared.cluster() as cluster:
        told = cluster.ask(_SHOW).value
        if not last:
            told = _made(cluster, told, within_s=within_s)
    if not told["name"]:
        output.talk("there is no backup yet")
    if told["name"] or shared.output != "table":
        output.show(told, form=shared.output)


def _made(cluster: Cluster, before: dict[str, Any], *, within_s: float) -> dict[str, Any]:
    begun = cluster.ask(Call("back up", "POST", _BACKUP, body={}, is_repeatable=False)).value

    idle = 0

    async def look() -> dict[str, Any] | None:
        nonlocal idle
        with going_on("molecule cluster backup --last"):
            told = (await asyncio.to_thread(cluster.ask, _SHOW)).value
        if told["name"] != before["name"]:
            return dict(told)
        # A finished backup may become visible slightly after it stops being reported as running.
        idle = 0 if await asyncio.to_thread(_is_made_somewhere, cluster) else idle + 1
        if idle > _IDLE_LOOKS_MAX:
            raise Failure(
                "the backup failed",
                why="no node is running a backup, and no new backup has appeared",
                then="search the voters' logs for `backup_failed`",
            )
        return None

    if begun["name"] != before["name"]:
        return dict(begun)
    try:
        return asyncio.run(until(look, what="the backup", within_s=within_s, pause_s=_PAUSE_S))
    except NotInTime:
        raise Failure(
            "the backup has not finished yet",
            why="it is still running on the node that started it",
            then="check again with: molecule cluster backup --last",
        ) from None


def _is_made_somewhere(cluster: Cluster) -> bool:
    """Return whether any node is running a backup. An unreachable node counts as running one."""
    for url in cluster.context.urls:
        try:
            status, content = cluster.look(url, _BACKUP, within_s=_LOOK_S)
            if status != httpx2.codes.OK or orjson.loads(content)["under_way"]:
                return True
        except (httpx2.TransportError, ValueError, KeyError):
            return True
    return False


def held(*, shared: Shared = SHARED) -> None:
    """Show the work that is held after a restore, and the data-loss window.

    Effects may have happened during that window without being recorded in the restored state.
    """
    with shared.cluster() as cluster:
        told = cluster.ask(Call("show held work", "GET", "/api/v1/cluster/held")).value
    if shared.output != "table":
        output.show(told, form=shared.output)
        return
    if not told["generation"]:
        output.talk("this cluster has never been restored")
        return
    gap = f"{output.instant(told['gap_from_ms'])} to {output.instant(told['gap_to_ms'])}"
    output.talk(f"data-loss window ({told['cause']}): {gap}")
    rows = [
        {**one, "trigger": "off" if one["trigger_on"] else "", "missed": len(one["missed"])}
        for one in told["items"]
    ]
    output.table(rows, _COLUMNS)
    if rows:
        output.talk("release a process with: molecule cluster release --process P --assume verify")


def release(
    *,
    process: Annotated[str, Parameter(help="Process to release.")],
    assume: Annotated[
        Literal["done", "verify", "repeat"],
        Parameter(
            help=(
                "How to treat `once` effects that may have happened since the backup. done: "
                "assume that they happened. verify: check with the target system, or ask an "
                "operator. repeat: perform them again."
            )
        ),
    ],
    triggers: Annotated[
        bool,
        Parameter(
            help=(
                "Also restart the process's trigger, which may pick up items that were already "
                "processed."
            )
        ),
    ] = False,
    environment: Annotated[
        str,
        Parameter(help="Environment of the process. Required if it is deployed to more than one."),
    ] = "",
    reason: Annotated[
        str, Parameter(help="Reason, recorded in the timelines of the released executions.")
    ] = "",
    shared: Shared = SHARED,
) -> None:
    """Resume a process that has been held since a restore."""
    body = {"assume": assume, "triggers": triggers, "environment": environment, "reason": reason}
    shared.tell(Call(f"release {process}", "POST", f"/api/v1/cluster/release/{process}", body=body))
    if not triggers:
        output.talk(
            "the process's trigger, if it has one, stays off until you release it with --triggers"
        )
