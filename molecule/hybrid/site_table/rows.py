"""Combine a site's report, its part in the rollout and its overrides into a row."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from molecule.hybrid.site_table import cell_text
from molecule.hybrid.site_table.columns import ABSENT, Column, Columns
from molecule.model.hybrid.deployment import HAS_RELEASE, REFUSALS_WITHOUT_STATUS
from molecule.node.moves import site_holds

_Json = Mapping[str, Any]
_NOT_ROLLED_OUT: Final[_Json] = {"state": None, "age_ms": None, "error": "", "credentials": ()}


@dataclass(frozen=True, slots=True)
class RowBuilder:
    """Builds the rows of one environment."""

    columns: Columns
    shown: Sequence[Column]
    own: Collection[tuple[str, str]]
    """The site and the name of each credential that the hub has for one site."""
    shared: Collection[str]
    connections_of: Mapping[str, Collection[str]]
    """By process."""

    def row(
        self, site: str, reported: _Json, attached: _Json | None, dropped: _Json | None
    ) -> dict[str, Any]:
        """Return a `SiteRow`, given the site's entry in the rollout or among the dropped ones."""
        rollout, overrides = attached or _NOT_ROLLED_OUT, self.columns.sites.get(site, {})
        processes = _processes(attached, dropped)
        desired = (self.connections_of.get(x["process"], ()) for x in processes if x["desired"])
        used = self.columns.credentials_used(site, {name for names in desired for name in names})
        return {
            "site": site,
            "membership": "attached" if attached else "dropped" if dropped else "not_attached",
            **reported,
            "deployment": rollout["state"],
            "deployment_age_ms": rollout["age_ms"],
            "error": rollout["error"],
            "processes": processes,
            "cells": {
                column.key: cell_text.plain(value)
                for column in self.shown
                if (value := column.value_in(overrides)) is not ABSENT
            },
            "unknown_cells": [
                column.key
                for column in self.shown
                if _differs(column, rollout.get("differences", ()))
            ],
            "credentials": {
                column.key: self._credential(site, column.name, reported["link"], rollout, used)
                for column in self.shown
                if column.kind == "credential"
            },
        }

    def _credential(
        self, site: str, name: str, link: str, rollout: _Json, used: Collection[str]
    ) -> dict[str, Any]:
        entry: _Json = next((x for x in rollout["credentials"] if x["credential"] == name), {})
        state, error = entry.get("state"), entry.get("error", "")
        is_new = link == "awaiting_enrolment"
        is_own = (site, name) in self.own
        if state == "local":
            return {"source": "set_at_site", "delivery": None, "error": error}
        held = (x for x in rollout.get("differences", ()) if x["kind"] == "credential")
        if state == "kept" or any(
            x["name"] == name and x["site"] != site_holds.ABSENT for x in held
        ):
            return {"source": "kept", "delivery": None, "error": error}
        if is_own or (name in self.shared and rollout is not _NOT_ROLLED_OUT):
            delivery = "delivered" if state == "delivered" else "pending"
            return {
                "source": "own" if is_own else "shared",
                "delivery": "awaiting_enrolment" if is_new else delivery,
                "error": error,
            }
        if rollout is _NOT_ROLLED_OUT:
            source = "unknown"
        elif name not in used and state != "missing":
            source = "unused"
        else:
            # Until the site has the deployment, it does not name the values that it has set itself.
            is_known = is_new or state == "missing" or rollout["state"] in HAS_RELEASE
            source = "missing" if is_known else "unknown"
        return {"source": source, "delivery": None, "error": error}


def _differs(column: Column, differences: Iterable[_Json]) -> bool:
    """Return whether a held site may have another value in a cell than the hub has for it."""
    own = f"{column.kind}s.{column.connection or column.name}"
    names = (one["name"] for one in differences if one["kind"] == "settings")
    # A difference has no name if the site does not return its settings.
    return column.kind != "credential" and any(name in ("", own) for name in names)


def _processes(attached: _Json | None, dropped: _Json | None) -> list[dict[str, Any]]:
    if attached is None:
        names = dropped["processes"] if dropped else ()
        return [{"process": name, "desired": "", "actual": None} for name in names]
    is_withheld = attached["error_code"] in REFUSALS_WITHOUT_STATUS
    is_known = attached["age_ms"] is not None and not is_withheld
    return [
        {
            "process": x["process"],
            "desired": x["desired"],
            "actual": x["actual"] if is_known else None,
        }
        for x in attached["processes"]
    ]
