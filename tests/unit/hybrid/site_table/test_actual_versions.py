"""The hub shows a site's real version, or admits that it does not know it."""

from unittest import mock

import pytest

from molecule.cli.hybrid import table
from molecule.hybrid.fanout import states
from molecule.hybrid.site_table import rows
from molecule.hybrid.site_table.columns import Column, Columns
from molecule.model.responses.processes import ProcessPage


@pytest.mark.parametrize(
    ("code", "actual"),
    [("local_environment", None), ("environment_not_shared", None), ("invalid_process", "")],
)
def test_a_site_that_withholds_its_status_has_unknown_versions(code, actual):
    process = {"process": "tick", "desired": "new", "actual": ""}
    attached = {"age_ms": 5, "error_code": code, "processes": [process]}
    assert rows._processes(attached, None) == [process | {"actual": actual}]


def test_a_list_names_the_version_of_a_site_that_differs():
    def row(version):
        return {"version": version, "trigger_state": "running"}

    copies = {"north": row("new"), "south": row("old")}
    combined = states._combine(states.LAYOUTS[ProcessPage], row("new"), copies, mock.Mock())
    assert [each.get("other_version") for each in combined["sites"]] == [None, "old"]


@pytest.mark.parametrize(("name", "unknown"), [("connections.erp", 1), ("", 2)])
def test_a_held_site_does_not_show_the_settings_of_the_hub_as_its_own(name, unknown):
    shown = [Column("connection", "erp", "url"), Column("value", "", "dock")]
    shown += [Column("credential", "", one) for one in ("adopted", "held", "local")]
    rollout = {"state": "held", "age_ms": 5, "error": "", "error_code": "", "processes": []}
    rollout["credentials"] = [
        {"credential": "adopted", "state": "kept"},
        {"credential": "local", "state": "local"},
    ]
    rollout["differences"] = [
        {"kind": "settings", "name": name, "site": "different"},
        {"kind": "credential", "name": "held", "site": "different"},
    ]
    builder = rows.RowBuilder(Columns({}, {}, ()), shown, (), ("held",), {})
    row = builder.row("north", {"link": "connected"}, rollout, None)
    assert row["unknown_cells"] == ["connections.erp.url", "values.dock"][:unknown]
    assert [one["source"] for one in row["credentials"].values()] == ["kept", "kept", "set_at_site"]
    column = {"key": "connections.erp.url", "kind": "connection", "shared": "postgresql://old"}
    assert table._setting(row, column) == "unknown while the site is held"
