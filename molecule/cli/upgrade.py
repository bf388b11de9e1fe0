"""The `molecule upgrade` commands: check, monitor and finalize a rolling upgrade."""

from collections.abc import Sequence
from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli import output
from molecule.cli.calls import WORK_S, Call
from molecule.cli.failures import Failure
from molecule.cli.options import SHARED, Shared, confirm

app = App(name="upgrade", help="Check, monitor and finalize a rolling upgrade.")

_PATH: Final = "/api/v1/upgrade"
_NODES: Final = ("id", "software", "rules", "up", "voter")
_CHECKS: Final = ("ok", "check", "told", "then")
_ANSWERS: Final = {True: "yes", False: "NO", None: "?"}


@app.command
def preflight(*, shared: Shared = SHARED) -> None:
    """Check whether the cluster is ready for an upgrade.

    Exits with 1 if any check fails.
    """
    with shared.cluster() as cluster:
        look = Call("run the upgrade preflight checks", "GET", f"{_PATH}/preflight", wait_s=WORK_S)
        told = cluster.ask(look).value
    if shared.output != "table":
        output.show(told, form=shared.output)
    else:
        checks = [{**check, "ok": _ANSWERS[check["ok"]]} for check in told["checks"]]
        output.table(checks, _CHECKS)
    failed = [check for check in told["checks"] if check["ok"] is False]
    if failed:
        raise Failure(
            "the cluster is not ready for an upgrade",
            why="; ".join(check["told"] for check in failed),
            then=failed[0]["then"] or "fix the problems listed above, then run the check again",
        )


@app.command
def status(*, shared: Shared = SHARED) -> None:
    """Show each node's version, and the features that `finalize` would enable."""
    with shared.cluster() as cluster:
        told = cluster.ask(Call("show the upgrade status", "GET", _PATH)).value
    if shared.output != "table":
        output.show(told, form=shared.output)
        return
    shown = {name: told[name] for name in told if name not in ("nodes", "upgrades")}
    output.facts(shown | {"switches_on": _in_words(told["switches_on"])})
    print()
    output.table(told["nodes"], _NODES)


def _in_words(names: Sequence[str]) -> str:
    """Format the user-visible features, omitting internal `Message.field` entries."""
    return ", ".join(name.replace("_", " ") for name in names if "." not in name)


@app.command
def finalize(
    *,
    reason: Annotated[str, Parameter(help="Reason, recorded with the time and the user.")] = "",
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    shared: Shared = SHARED,
) -> None:
    """Finalize an upgrade, enabling the features of the new version.

    This cannot be undone: afterwards, no node can run the previous version.
    """
    confirm(
        "Finalize the upgrade? The cluster can never go back to the previous version.", is_sure=yes
    )
    body = {"reason": reason}
    shared.tell(Call("finalize the upgrade", "POST", f"{_PATH}/finalize", body=body))
