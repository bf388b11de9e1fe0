"""Add a hold, and the kept and missing credentials, to a site's part of a rollout."""

from collections.abc import Mapping
from typing import Any

from molecule.model.hybrid import recovery
from molecule.model.hybrid.deployment import EnvironmentStatus
from molecule.node.moves import site_holds
from molecule.node.moves.site_holds import Ledger


def add(
    view: dict[str, Any],
    environment: str,
    ledger: Ledger,
    status: EnvironmentStatus | None,
    stamps: Mapping[str, str],
) -> dict[str, Any]:
    """Return the view of a site with what the hub's record and the site's status add to it."""
    rows = {each["credential"]: each for each in view["credentials"]}
    kept = (name for name in ledger.kept_credentials if not name.startswith(recovery.UNNAMED))
    states = {name: "kept" for name in kept if rows.get(name, {}).get("state") != "local"}
    # The record changes only at the next exchange, which also delivers the hub's new value.
    replaced = (name for name in states if name in stamps)
    states |= {
        name: "pending" for name in replaced if stamps[name] != ledger.kept_credentials[name]
    }
    for name in status.missing_credentials if status else ():
        if states.get(name) == "kept" or name not in rows:  # Any other is about to be delivered.
            states[name] = "missing"
    for name, state in states.items():
        blank = {"credential": name, "only_this_site": False, "error_code": "", "error": ""}
        rows[name] = {**rows.get(name, blank), "state": state}
    view = {**view, "credentials": [rows[name] for name in sorted(rows)], "differences": []}
    if ledger.hold is None:
        return view
    hold = site_holds.view(view["site"], environment, ledger.hold)
    problem = {"error_code": recovery.HUB_BEHIND, "error": hold["message"]}
    return {**view, **problem, "differences": hold["differences"]}
