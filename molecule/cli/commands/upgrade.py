"""The `molecule upgrade` commands: check, monitor and finalize a rolling upgrade."""

from collections.abc import Sequence
from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import Failure
from molecule.cli.client.options import SHARED, CommonOptions, confirm
from molecule.client import routes

app = App(name="upgrade", help="Check, monitor and finalize a rolling upgrade.")

_NODE_COLUMNS: Final = ("id", "software", "rules", "up", "voter")
_CHECK_COLUMNS: Final = ("ok", "check", "told", "then")
_RESULT_LABELS: Final = {True: "yes", False: "NO", None: "?"}


@app.command
def preflight(*, shared: CommonOptions = SHARED) -> None:
    """Check whether the cluster is ready for an upgrade.

    Exits with 1 if any check fails.
    """
    view = shared.request(routes.CHECK_UPGRADE.request("run the upgrade preflight checks"))
    if shared.output != "table":
        output.show(view, form=shared.output)
    else:
        checks = [{**check, "ok": _RESULT_LABELS[check["ok"]]} for check in view["checks"]]
        output.print_table(checks, _CHECK_COLUMNS)
    failed = [check for check in view["checks"] if check["ok"] is False]
    if failed:
        raise Failure(
            "the cluster is not ready for an upgrade",
            why="\n".join(f"{check['check']}: {check['told']}" for check in failed),
            hint=failed[0]["then"] or "fix the problems listed above, then run the check again",
        )


@app.command
def status(*, shared: CommonOptions = SHARED) -> None:
    """Show each node's version, and the features that `finalize` would enable."""
    view = shared.request(routes.GET_UPGRADE.request("show the upgrade status"))
    if shared.output != "table":
        output.show(view, form=shared.output)
        return
    shown = {name: value for name, value in view.items() if name not in ("nodes", "upgrades")}
    output.print_fields(shown | {"switches_on": _format_features(view["switches_on"])})
    print()
    output.print_table(view["nodes"], _NODE_COLUMNS)


def _format_features(names: Sequence[str]) -> str:
    """Format the user-visible features, omitting internal `Message.field` entries."""
    return ", ".join(name.replace("_", " ") for name in names if "." not in name)


@app.command
def finalize(
    *,
    reason: Annotated[str, Parameter(help="Reason, recorded with the time and the user.")] = "",
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Finalize an upgrade, enabling the features of the new version.

    This cannot be undone: afterwards, no node can run the previous version.
    """
    confirm(
        "Finalize the upgrade? The cluster can never go back to the previous version.",
        assume_yes=yes,
    )
    body = {"reason": reason}
    result = shared.request(routes.FINALIZE_UPGRADE.request("finalize the upgrade", body=body))
    if result["repeated"]:
        _require_newest_rules(shared, result["rules"])
    output.show(result, form=shared.output)


def _require_newest_rules(shared: CommonOptions, rules: int) -> None:
    """Fail if a node of the last release answered, which reports its own version as final."""
    view = shared.request(routes.GET_UPGRADE.request("show the upgrade status"))
    nodes = [node for node in view["nodes"] if node["up"] or node["voter"]]
    if any(node["rules"] > rules for node in nodes):
        old = ", ".join(node["id"] for node in nodes if node["rules"] <= rules)
        raise Failure(
            "the upgrade was not finalized",
            why=f"these nodes still run the previous version: {old}",
            hint="upgrade them, then run `molecule upgrade finalize` again",
        )
