"""A hub's plan names the sites that cannot reach a process's systems, and the better ones."""

from types import SimpleNamespace

import pytest

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.access import AccessRecord
from molecule.hybrid.deployment.site_placement import SitePlacement, describe, verdict_of
from molecule.hybrid.residency import Residency
from molecule.model.hybrid.deployment import ReachRequest, Verdict
from molecule.model.network.dependencies import Endpoint
from molecule.model.network.probes import ProbeResult
from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.model.settings.network_settings import NetworkSettings
from molecule.model.settings.security_settings import SecuritySettings
from molecule.node.access import promotion_rules
from molecule.node.access.records import site_attachment_records

ERP = Endpoint(environment="prod", connection="erp", host="erp.test", port=443)
VERDICTS = {
    "east": {ERP: Verdict(status="failed", failed_stage="dns")},
    "south": {ERP: Verdict(status="ok", latency_us=90_000)},
    "west": {ERP: Verdict(status="ok", latency_us=400)},
    "offline": {ERP: Verdict()},
}


def test_problems_are_listed_with_the_better_sites():
    assert list(describe("orders", VERDICTS, {"east", "south"}, far_us=50_000)) == [
        "orders: erp is unreachable from site east (dns: erp.test:443)",
        "orders: erp is far from site south (90 ms round trip)",
        "orders: it would run better at site west",
    ]


def test_a_site_where_the_trigger_is_off_causes_no_warning():
    assert not list(describe("orders", VERDICTS, {"west", "offline"}, far_us=50_000))


def test_a_verdict_is_that_of_the_best_node_without_its_details():
    results = [
        ProbeResult(status="failed", failed_stage="tcp", detail="ward-7"),
        ProbeResult(status="ok", latency_us=9, addresses=("192.0.2.1",)),
    ]
    assert verdict_of(results) == Verdict(status="ok", latency_us=9)


@pytest.mark.parametrize(
    ("settings", "records", "environment", "expected"),
    [
        ({}, {}, "prod", [True]),
        ({"allow_control": False}, {}, "prod", [False]),
        ({}, {promotion_rules.RULES.name: ("prod", b'{"approval": true}')}, "prod", [False]),
        ({"environments": ("test",)}, {}, "prod", []),
        ({}, {site_attachment_records.MANAGED.name: ("test", b'"e1"')}, "prod", []),
        ({}, {}, "payroll", []),
    ],
)
async def test_a_site_probes_only_for_a_hub_that_could_deploy_at_once(
    settings, records, environment, expected
):
    state, site, probed = ClusterState(), SiteSettings(**settings), []
    enrolled = {
        "uplink": ("hub", b'{"enrolment":"e1"}'),
        site_attachment_records.MANAGED.name: ("prod", b'"e1"'),
    }
    for kind, (name, value) in (enrolled | records).items():
        state.access.kinds[kind] = {name: AccessRecord(value, 1, 0, "")}

    async def results(_endpoints, *, may_probe):
        probed.append(may_probe)
        return {}

    config = SimpleNamespace(security=SecuritySettings(), site=site, network=NetworkSettings())
    context = SimpleNamespace(state=lambda: state, config=config, residency=Residency(site))
    placement = SitePlacement(context, SimpleNamespace(results=results))
    endpoints = (ERP.model_copy(update={"environment": environment}),)
    await placement._check_reach(
        "hub", ReachRequest(environment="prod", endpoints=endpoints, may_probe=True)
    )

    assert probed == expected
