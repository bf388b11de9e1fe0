"""The `molecule standby` command group, with `status`, `protect` and `switchover`."""

import time
from collections.abc import Mapping
from typing import Annotated, Any, Final, Literal

from cyclopts import App, Parameter

from molecule.cli.client import output, polling
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import Failure
from molecule.cli.client.options import SHARED, CommonOptions, parse_duration_ms
from molecule.cli.commands.standby import recovery as standby_recovery
from molecule.client import routes

app = App(name="standby", help="Monitor the standby location, and move the cluster to it.")
app.command(standby_recovery.promote)
app.command(standby_recovery.rejoin)
app.command(standby_recovery.import_executions, name="import")

_POLL_S: Final = 0.25


@app.command
def status(*, shared: CommonOptions = SHARED) -> None:
    """Show the active location, and how far each standby replica is behind."""
    _show(shared.request(routes.GET_STANDBY.request("show the standby")), shared)


@app.command
def protect(
    mode: Annotated[Literal["on", "off"], Parameter(help="The new mode.")],
    /,
    *,
    force: Annotated[
        bool,
        Parameter(help="Suspend protection although the standby is unreachable.", negative=""),
    ] = False,
    reason: Annotated[str, Parameter(help="Reason, recorded with the time and the user.")] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Make each `once` effect wait until the standby has its intent, so no promotion repeats it.

    While the standby is unreachable, executions wait before their next `once` effect.
    """
    body = {"mode": mode, "force": force, "reason": reason}
    view = shared.request(routes.SET_PROTECTION.request(f"turn protected mode {mode}", body=body))
    output.show(view, form=shared.output)
    if mode == "off" and not view["standby_informed"]:
        output.print_status(
            "warning: the standby may still assume protected mode. Until it has caught up, "
            "promote it only with `molecule standby promote --unprotected`."
        )


@app.command
def switchover(
    *,
    to: Annotated[str, Parameter(help="The location that becomes active.")],
    timeout: Annotated[
        str, Parameter(help="How long to wait. The switchover continues afterwards. Default: 10m.")
    ] = "10m",
    reason: Annotated[str, Parameter(help="Reason, recorded with the time and the user.")] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Move the work and the votes to the standby location, without losing anything.

    The active location becomes the standby, so the same command switches back.
    """
    within_s = parse_duration_ms(timeout, "--timeout") / 1000
    with shared.cluster() as cluster:
        body = {"to": to, "reason": reason}
        cluster.request(routes.SWITCH_OVER.request(f"switch over to {to}", body=body))
        view = _wait_until_active(cluster, to, within_s=within_s)
    output.print_status(f"{to} is the active location")
    _show(view, shared)


def _wait_until_active(cluster: ClusterClient, location: str, *, within_s: float) -> Any:
    until_s, reported = time.monotonic() + within_s, ""
    call = routes.GET_STANDBY.request(
        "watch the switchover, which continues", query={"fresh": "true"}
    )
    while True:
        view = cluster.request(call).value
        if view["active"] != location:
            raise Failure(
                f"the switchover to {location} was reversed",
                why=f"another command made {view['active']} active",
                hint="see `molecule cluster changes`",
            )
        if not view["switchover"]:
            return view
        if view["switchover"] != reported:
            reported = view["switchover"]
            output.print_status(reported)
        if time.monotonic() >= until_s:
            raise Failure(
                f"the switchover to {location} has not finished yet",
                why=reported,
                hint=f"repeat the command to wait, or reverse it with --to {view['standby']}",
            )
        polling.pause(_POLL_S)


def _show(view: Mapping[str, Any], shared: CommonOptions) -> None:
    if shared.output != "table":
        output.show(view, form=shared.output)
        return
    readiness = "possible"
    if view["switchover"]:
        readiness = f"in progress: {view['switchover']}"
    elif view["switchover_obstacles"]:
        readiness = f"not possible: {'; '.join(view['switchover_obstacles'])}"
    names = ("active", "voters", "standby", "protection", "waiting_for_standby")
    output.print_fields({name: view[name] for name in names} | {"switchover": readiness})
    _print_replicas(view)


def print_lag(cluster: ClusterClient) -> None:
    """Print the table of standby replicas, for `cluster status`."""
    try:
        _print_replicas(cluster.request(routes.GET_STANDBY.request("show the standby")).value)
    except Failure:
        output.print_status("the lag of the standby is unknown; see: molecule standby status")


def _print_replicas(view: Mapping[str, Any]) -> None:
    rows = [
        {
            "standby_replica": replica["id"],
            "state": replica["state"],
            "log_lag": _seconds(replica["log_lag_ms"]),
            "document_lag": _seconds(replica["document_lag_ms"]),
            "missing_documents": replica["missing_documents"],
        }
        for replica in view["replicas"]
    ]
    if rows:
        print()
        output.print_table(rows, tuple(rows[0]))


def _seconds(lag_ms: int | None) -> str:
    return "unknown" if lag_ms is None else f"{lag_ms / 1000:.1f} s"
