"""The `molecule cluster backup` command, and `held` and `release` for use after a restore."""

import asyncio
from collections.abc import Callable
from typing import Annotated, Any, Final, Literal

import httpx2
import orjson
from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.bulk_actions import polling_accepted_work
from molecule.cli.client.failures import Failure
from molecule.cli.client.options import SHARED, CommonOptions, parse_duration_ms
from molecule.cli.client.polling import PollTimeout, poll_until
from molecule.client import routes

_SHOW: Final = routes.GET_BACKUP.request("show the last backup")
_PAUSE_S: Final = 0.5
_IDLE_POLLS_MAX: Final = 60
"""How many consecutive polls may find no running backup before the backup counts as failed.

One poll is not enough, because each node reports only its own backup and several nodes may share
one address.
"""
_PROBE_TIMEOUT_S: Final = 5.0
_COLUMNS: Final = ("environment", "process", "count", "trigger", "missed")


def backup(
    *,
    last: Annotated[
        bool, Parameter(help="Show the most recent backup instead of taking a new one.")
    ] = False,
    timeout: Annotated[
        str, Parameter(help="How long to wait for the backup to finish. Default: 1h.")
    ] = "1h",
    shared: CommonOptions = SHARED,
) -> None:
    """Take a backup now and store it where the nodes' `backup` setting specifies."""
    within_s = parse_duration_ms(timeout, "--timeout") / 1000
    with shared.cluster() as cluster:
        view = cluster.request(_SHOW).value
        if not last:
            view = _take_backup(cluster, view, within_s=within_s)
    if not view["name"]:
        output.print_status("there is no backup yet")
    if view["name"] or shared.output != "table":
        output.show(view, form=shared.output)


def _take_backup(
    cluster: ClusterClient, before: dict[str, Any], *, within_s: float
) -> dict[str, Any]:
    started = cluster.request(routes.START_BACKUP.request("back up", body={})).value
    if started["name"] != before["name"]:
        return dict(started)
    return wait_for_backup(cluster, lambda last: last["name"] != before["name"], within_s=within_s)


def wait_for_backup(
    cluster: ClusterClient, is_wanted: Callable[[dict[str, Any]], bool], *, within_s: float = 3_600
) -> dict[str, Any]:
    """Wait until a backup that has been started is the latest one, and return it."""
    idle = 0

    async def check() -> dict[str, Any] | None:
        nonlocal idle
        with polling_accepted_work("molecule cluster backup --last"):
            view = (await asyncio.to_thread(cluster.request, _SHOW)).value
        if is_wanted(view):
            return dict(view)
        # A finished backup may become visible slightly after it stops being reported as running.
        idle = 0 if await asyncio.to_thread(_is_backup_running, cluster) else idle + 1
        if idle > _IDLE_POLLS_MAX:
            raise Failure(
                "the backup failed",
                why="no node is running a backup, and no new backup has appeared",
                hint="search the voters' logs for `backup_failed`",
            )
        return None

    try:
        return asyncio.run(
            poll_until(check, what="the backup", within_s=within_s, pause_s=_PAUSE_S)
        )
    except PollTimeout:
        raise Failure(
            "the backup has not finished yet",
            why="it is still running on the node that started it",
            hint="check again with: molecule cluster backup --last",
        ) from None


def _is_backup_running(cluster: ClusterClient) -> bool:
    """Return whether any node is running a backup. An unreachable node counts as running one."""
    for url in cluster.context.urls:
        try:
            status, content = cluster.get_from_node(url, _SHOW.path, within_s=_PROBE_TIMEOUT_S)
            if status != httpx2.codes.OK or orjson.loads(content)["under_way"]:
                return True
        except (httpx2.TransportError, ValueError, KeyError):
            return True
    return False


def held(*, shared: CommonOptions = SHARED) -> None:
    """Show the work that is held after a restore, and the data-loss window.

    Effects may have happened during that window without being recorded in the restored state.
    """
    view = shared.request(routes.LIST_HELD_WORK.request("show held work"))
    if shared.output != "table":
        output.show(view, form=shared.output)
        return
    if not view["generation"]:
        output.print_status("this cluster has never been restored")
        return
    gap = (
        f"{output.format_timestamp(view['gap_from_ms'])} to "
        f"{output.format_timestamp(view['gap_to_ms'])}"
    )
    output.print_status(f"data-loss window ({view['cause']}): {gap}")
    rows = [
        {**entry, "trigger": "off" if entry["trigger_on"] else "", "missed": len(entry["missed"])}
        for entry in view["items"]
    ]
    output.print_table(rows, _COLUMNS)
    if rows:
        output.print_status(
            "release a process with: molecule cluster release --process P --assume verify"
        )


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
    verify_for: Annotated[
        str,
        Parameter(
            help=(
                "How long to verify the `once` effects of new input that may be a retry, such as "
                "4h or 0s. Default: the process's dedup_window."
            )
        ),
    ] = "",
    environment: Annotated[
        str,
        Parameter(help="Environment of the process. Required if it is deployed to more than one."),
    ] = "",
    reason: Annotated[
        str, Parameter(help="Reason, recorded in the timelines of the released executions.")
    ] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Resume a process that has been held since a restore."""
    body: dict[str, str | int] = {
        "assume": assume,
        "triggers": triggers,
        "environment": environment,
        "reason": reason,
    }
    if verify_for:
        body["verify_for_ms"] = parse_duration_ms(verify_for, "--verify-for")
    call = routes.RELEASE_HELD_WORK.request(f"release {process}", process, body=body)
    shared.request_and_print(call)
    if assume != "repeat" and not verify_for:
        output.print_status(
            "for one dedup_window, new input that may be a retry has its `once` effects verified, "
            "or becomes IN_DOUBT; change that period with --verify-for"
        )
    if not triggers:
        output.print_status(
            "the process's trigger, if it has one, stays off until you release it with --triggers"
        )
