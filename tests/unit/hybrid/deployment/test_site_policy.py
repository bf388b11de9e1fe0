"""The environments and errors that a site keeps from its hub."""

import pytest

from molecule.cli.diagnostics import site_checks
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.access import AccessRecord
from molecule.hybrid.deployment import site_policy
from molecule.hybrid.residency import Residency
from molecule.model.errors import Finding, InvalidInput, InvalidProcess
from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.model.settings.security_settings import SecuritySettings

REGULATED = {"profile": "regulated"}
RESIDENCY = Residency(SiteSettings(environments=("shared-*",)))


def test_an_environment_outside_the_setting_is_refused():
    assert site_policy.ownership_refusal(ClusterState(), RESIDENCY, "shared-a") is None
    refusal = site_policy.ownership_refusal(ClusterState(), RESIDENCY, "payroll")
    assert refusal.code == "environment_not_shared"


def test_only_errors_in_the_files_of_the_hub_keep_their_message():
    own = InvalidProcess((Finding("processes/a.yaml", 1, 1, "", "unknown step"),))
    assert "unknown step" in site_policy.describe_error(RESIDENCY, own).message
    local = site_policy.describe_error(RESIDENCY, InvalidInput("node ward-7 lacks a driver"))
    assert local.code == "invalid_input"
    assert "ward-7" not in local.message


@pytest.mark.parametrize(
    ("lists", "settings", "trust", "at_site", "at_hub"),
    [
        ({}, {}, "restricted", "ok", "ok"),
        ({}, {"trust_hub": True}, "full", "note", "note"),
        ({}, REGULATED, "none", "note", "ok"),
        ({"payroll": b"{}"}, {}, "none", "note", "ok"),
        ({"shared-a": b'{"hosts": ["erp.test"]}'}, {}, "restricted", "ok", "ok"),
        ({"shared-a": b'{"hosts": ["*"]}'}, REGULATED, "partial", "note", "note"),
        ({"shared-a": b'{"file_roots": ["/"]}'}, REGULATED, "partial", "note", "note"),
    ],
)
def test_trust_follows_the_lists_and_reaches_doctor(lists, settings, trust, at_site, at_hub):
    state, security = ClusterState(), SecuritySettings(**settings)
    state.access.kinds["outbound"] = {
        name: AccessRecord(value, 1, 0, "", 0) for name, value in lists.items()
    }
    assert site_policy.trust(state, RESIDENCY, security) == trust
    view = {
        "trust": trust,
        "open_environments": site_policy.open_environments(state, RESIDENCY, security),
    }
    findings = site_checks.trust_findings({"uplink": view, "items": [view]})
    assert [finding.level for finding in findings] == [at_site, at_hub]
