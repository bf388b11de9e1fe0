"""The `molecule cluster` commands `backup`, and `held`, `release` and `reconcile` for a restore."""

import asyncio
import csv
import time
from collections.abc import Callable
from itertools import batched
from pathlib import Path
from typing import Annotated, Any, Final, Literal

import httpx2
import orjson
from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.bulk_actions import polling_accepted_work
from molecule.cli.client.doctor_finding import format_duration
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions, parse_duration_ms
from molecule.cli.client.polling import PollTimeout, pause, poll_until
from molecule.cli.commands.site_holds import print_holds
from molecule.client import routes

_SHOW: Final = routes.GET_BACKUP.request("show the last backup")
_PAUSE_S: Final = 0.5
_RELEASE_PAUSE_S: Final = 2.0
_IDLE_POLLS_MAX: Final = 60
"""How many consecutive polls may find no running backup before the backup counts as failed.

One poll is not enough, because each node reports only its own backup and several nodes may share
one address.
"""
_KEYS_PER_REQUEST: Final = 1_000
_PROBE_TIMEOUT_S: Final = 5.0
_COLUMNS: Final = ("environment", "process", "count", "trigger", "missed")
UNKNOWN_KEYS: Final = (
    "the keys of the data-loss window are lost, so a step with `once_per` verifies each record "
    "that the cluster does not know, or leaves it IN_DOUBT; load the keys that the target has "
    "with: molecule cluster reconcile NAME --environment ENVIRONMENT --file KEYS.csv; once no "
    "record or source version of that window can arrive again, end all such checks with: molecule "
    "cluster release --all --assume verify --trust-keys"
)
_RELEASED_COLUMNS: Final = ("environment", "process", "assume", "triggers", "released")


def backup(
    *,
    last: Annotated[
        bool, Parameter(help="Show the most recent backup instead of taking a new one.")
    ] = False,
    list_: Annotated[
        bool, Parameter(name="--list", help="List the stored backups instead of taking a new one.")
    ] = False,
    timeout: Annotated[
        str, Parameter(help="How long to wait for the backup to finish. Default: 1h.")
    ] = "1h",
    shared: CommonOptions = SHARED,
) -> None:
    """Take a backup now and store it where the nodes' `backup` setting specifies."""
    if list_:
        call = routes.LIST_BACKUPS.request("list backups")
        shared.request_and_print(call, columns=("name", "made_at_ms", "index"))
        return
    within_s = parse_duration_ms(timeout, "--timeout") / 1000
    with shared.cluster() as cluster:
        view = cluster.request(_SHOW).value
        if not last:
            view = _take_backup(cluster, view, within_s=within_s)
    if not view["name"]:
        output.print_status("there is no backup yet")
    if view.get("is_missing"):
        output.print_status(f"{view['name']} is no longer in the backup location")
    if view.get("failure"):
        output.print_status(f"the last attempt failed on {view['failure']}")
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
        if cluster.site is None:
            is_running = await asyncio.to_thread(_is_backup_running, cluster)
        else:  # The site's leader has started the backup, and serves every relayed request.
            is_running = view["under_way"]
        idle = 0 if is_running else idle + 1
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
        except httpx2.TransportError, ValueError, KeyError:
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
    if view.get("sites"):
        print_holds(view["sites"])
        print()
    if not view["generation"]:
        output.print_status("this cluster has never been restored")
        if view["items"]:
            output.print_table(view["items"], ("environment", "process"))
            output.print_status(
                "these triggers are held, because they take over from another cluster; restore its "
                "backup, or start them from now: molecule cluster release --all --assume done "
                "--triggers"
            )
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
            "release them with: molecule cluster release --all --assume verify --triggers"
        )


def release(
    *,
    process: Annotated[str, Parameter(help="Process to release.")] = "",
    all_processes: Annotated[
        bool,
        Parameter(name="--all", help="Release every held process, or those of --environment."),
    ] = False,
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
    trust_keys: Annotated[
        bool,
        Parameter(
            help=(
                "After the period of --verify-for, rely on missing record keys and source "
                "versions again. Use it once no record that was sent in the "
                "data-loss window can arrive again."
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
    timeout: Annotated[
        str,
        Parameter(help="How long to wait for requests that may still be in flight. Default: 5m."),
    ] = "5m",
    shared: CommonOptions = SHARED,
) -> None:
    """Resume processes that have been held since a restore."""
    if bool(process) == all_processes:
        raise Failure(
            "pass either --process or --all",
            hint="list the held processes with: molecule cluster held",
            code=ExitCode.WRONG_USAGE,
        )
    within_s = parse_duration_ms(timeout, "--timeout") / 1000
    body: dict[str, str | int] = {"assume": assume, "triggers": triggers, "reason": reason}
    if verify_for:
        body["verify_for_ms"] = parse_duration_ms(verify_for, "--verify-for")
    if trust_keys:
        body["trust_keys"] = True
    is_change = bool(verify_for) or trust_keys
    with shared.cluster() as cluster:
        names = [(environment, process)]
        if all_processes:
            names = _held_processes(
                cluster, environment, with_triggers=triggers, with_released=is_change
            )
        views = _release_each(cluster, names, body, within_s=within_s)
    view = {"items": views} if all_processes else views[0]
    output.show(view, form=shared.output, columns=_RELEASED_COLUMNS)
    if not views:
        return
    _report_verification(views)
    if not triggers and not (all_processes and is_change):
        output.print_status(
            "a process's trigger, if it has one, stays off until you release it with --triggers"
        )


def reconcile(
    name: Annotated[str, Parameter(help="The name in `once_per`, such as payment.")],
    /,
    *,
    file: Annotated[
        Path,
        Parameter(
            help=(
                "CSV file with a header line, and a line for each record that the target has got "
                "in the data-loss window. It has a column for each field of the key."
            )
        ),
    ],
    environment: Annotated[str, Parameter(help="Environment of the steps with that name.")],
    reason: Annotated[str, Parameter(help="Reason, recorded in the audit log.")] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Load the keys that a target has after a restore, so that all other records are sent."""
    keys = _read_keys(file)
    parts = list(batched(keys, _KEYS_PER_REQUEST, strict=False)) or [()]
    resolved = 0
    with shared.cluster() as cluster:
        for number, part in enumerate(parts, 1):
            body = {"keys": part, "complete": number == len(parts), "reason": reason}
            call = routes.RECONCILE_KEYS.request(f"reconcile {name}", environment, name, body=body)
            view = cluster.request(call).value
            resolved += view["resolved"]
    output.show({**view, "keys": len(keys), "resolved": resolved}, form=shared.output)


def _read_keys(file: Path) -> list[list[str]]:
    try:
        with file.open(encoding="utf-8-sig", newline="") as lines:
            rows = [
                [field.strip() for field in row] for row in csv.reader(lines, strict=True) if row
            ]
    except (OSError, ValueError, csv.Error) as error:
        raise Failure(f"cannot read {file}", why=str(error), code=ExitCode.WRONG_USAGE) from error
    if not rows:
        hint = "if the target has no record, give the file only a header line"
        raise Failure(f"{file} is empty", hint=hint, code=ExitCode.WRONG_USAGE)
    # A key that is read wrongly would match no record, which would then be sent again.
    header, *keys = rows
    if any(mark in header[0] for mark in ";\t"):
        raise Failure(f"{file} must separate its columns by commas", code=ExitCode.WRONG_USAGE)
    if any(map(str.isdigit, header)):
        raise Failure(f"{file} must start with a header line", code=ExitCode.WRONG_USAGE)
    for number, key in enumerate(keys, 2):
        if len(key) != len(header) or not all(key):
            message = f"row {number} of {file} needs a value in each of {len(header)} column(s)"
            raise Failure(message, code=ExitCode.WRONG_USAGE)
    output.print_status(f"read {len(keys)} keys under the header {','.join(header)}")
    return keys


def _report_verification(views: list[dict[str, Any]]) -> None:
    """Name the processes whose new input will wait for an operator, and until when."""
    for view in views:
        if not view.get("stops_at"):
            continue
        until = f"until {output.format_timestamp(view['verifies_until_ms'])}"
        if period_ms := view["trigger_period_ms"]:
            until += f", and for {format_duration(period_ms)} after its trigger's first input"
        output.print_status(
            f"warning: {view['environment']}/{view['process']} stops {until}: new input that may "
            f"be a retry becomes IN_DOUBT at {', '.join(view['stops_at'])}, for lack of `verify`"
        )
    if any(view.get("verifies_until_ms", 1) for view in views):
        output.print_status(
            "for a while, new input that may be a retry has its `once` effects verified, or "
            "becomes IN_DOUBT; once no caller can still retry, end that with: molecule cluster "
            "release --all --assume verify --verify-for 0s"
        )
    if any(view.get("verifies_unknown_keys") for view in views):
        output.print_status(UNKNOWN_KEYS)


def _held_processes(
    cluster: ClusterClient, environment: str, *, with_triggers: bool, with_released: bool
) -> list[tuple[str, str]]:
    view = cluster.request(routes.LIST_HELD_WORK.request("show held work")).value
    items = [i for i in view["items"] if with_triggers or with_released or not i["trigger_only"]]
    if with_released:
        items += view.get("verifying", [])
    return [
        (item["environment"], item["process"])
        for item in items
        if environment in ("", item["environment"])
    ]


def _release_each(
    cluster: ClusterClient,
    names: list[tuple[str, str]],
    body: dict[str, str | int],
    *,
    within_s: float,
) -> list[dict[str, Any]]:
    """Release the processes. One whose requests may be in flight does not delay the others."""
    deadline_s = time.monotonic() + within_s
    views: list[dict[str, Any]] = []
    is_announced = False
    while True:
        too_early: dict[tuple[str, str], Failure] = {}
        for environment, process in names:
            call = routes.RELEASE_HELD_WORK.request(
                f"release {process}", process, body={**body, "environment": environment}
            )
            try:
                views.append(dict(cluster.request(call).value))
            except Failure as failure:
                if not failure.not_before_ms:
                    raise
                too_early[environment, process] = failure
        if not too_early:
            return views
        names = list(too_early)
        waiting = ", ".join(process for _, process in names)
        last = max(too_early.values(), key=lambda failure: failure.not_before_ms)
        if time.monotonic() >= deadline_s:
            raise Failure(f"still held: {waiting}", why=last.why, hint="repeat the command then")
        if not is_announced:
            is_announced = True
            output.print_status(
                f"waiting until {output.format_timestamp(last.not_before_ms)} to release "
                f"{waiting}, because requests of the old cluster may still be in flight"
            )
        pause(_RELEASE_PAUSE_S)
