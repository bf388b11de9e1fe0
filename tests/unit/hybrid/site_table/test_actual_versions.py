"""The hub shows a site's real version, or admits that it does not know it."""

from unittest import mock

import pytest

from molecule.hybrid.fanout import states
from molecule.hybrid.site_table import rows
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
