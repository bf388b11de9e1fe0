"""A rollout marks as refused only the processes that a site has not accepted."""

import pytest

from molecule.cli.hybrid import deployment, site_output
from molecule.hybrid.deployment.rollout_views import process_states
from molecule.model.hybrid.deployment import Problem

VERSIONS = {"accepted": ("v2", "v2"), "changed": ("v2", "v1"), "new": ("v1", "")}


@pytest.mark.parametrize(
    ("code", "others"), [("process_unsupported", "deployed"), ("forbidden", "unchanged")]
)
def test_only_a_process_that_lacks_its_version_is_refused(code, others):
    states = process_states("refused", Problem(code=code, message=""), VERSIONS)

    assert states == {"accepted": others, "changed": "refused", "new": "refused"}


def test_a_refused_change_of_settings_alone_stays_visible():
    problem = Problem(code="forbidden", message="")

    assert process_states("refused", problem, {"a": ("v1", "v1")}) == {"a": "refused"}


def test_the_processes_of_another_site_have_its_state():
    assert set(process_states("offline", None, VERSIONS).values()) == {"offline"}


def test_the_commands_print_the_state_of_each_process(capsys):
    problem = Problem(code="process_unsupported", message="")
    states = process_states("refused", problem, VERSIONS)
    processes = [
        {"process": name, "state": states[name], "desired": desired, "actual": actual}
        for name, (desired, actual) in VERSIONS.items()
    ]
    site = {"site": "east", "stage": 1, "state": "refused", "connected": True, "failures": 0}
    site |= {"processes": processes, "credentials": [], "error": "", "warnings": []}
    site |= {"error_code": problem.code}
    rollout = {"environment": "prod", "state": "rolling_out", "stage": 1, "stages": 1}

    deployment._print_rollout(rollout | {"sites": [site]})

    rows = [line.split() for line in capsys.readouterr().out.splitlines()]
    assert {row[3]: row[2] for row in rows if row[:1] == ["east"]} == states
    assert {row["process"]: row["state"] for row in site_output._deployment_rows(site)} == states
