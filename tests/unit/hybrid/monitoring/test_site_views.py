"""The hub's views and metrics give ages from its own clock, and respect the caller's rights."""

import pytest
from prometheus_client import CollectorRegistry

from molecule.access.grants import Right
from molecule.access.policy import Actor, ActorKind
from molecule.hybrid.monitoring import metrics, site_lists, site_views
from molecule.model.schemas.hybrid.site_models import SiteAlertPage
from molecule.node.access import visibility
from molecule.telemetry.metrics.site_metrics import SiteMetrics
from tests.fakes.metric_values import figure
from tests.unit.cluster.builders import NOW_MS
from tests.unit.hybrid.monitoring.hub import Hub

HOUR_MS = 3_600_000
ORDERS = {"environment": "prod", "process": "orders"}
PAGE = {"name": "InDoubtOldest", "severity": "page", "labels": {"process": "orders"}}


def execution(name, state, at_ms):
    return {**ORDERS, "id": name, "state": state, "changed_at_ms": at_ms}


async def test_executions_are_merged_by_urgency_and_true_age_although_clocks_differ():
    hub, ahead_ms = Hub("east", "west"), NOW_MS + HOUR_MS
    east = [execution("old", "FAILED", ahead_ms - 9_000), execution("done", "COMPLETED", ahead_ms)]
    west = [
        execution("new", "FAILED", NOW_MS - 1_000),
        execution("parked", "HELD", NOW_MS - 50_000),
    ]
    await hub.receive("east", ahead_ms, executions=east)
    await hub.receive("west", executions=west)
    hub.now_ms += 500
    hub.connected.remove("west")

    async def listed(**query):
        sites = [hub.site("east"), hub.site("west")]
        page = await site_lists.list_across(sites, site_lists.EXECUTIONS, query)
        assert page["stale_sites"] == ["west"]
        return [(row["id"], row["changed_ago_ms"]) for row in page["items"]], page["next"]

    assert await listed(limit="3") == ([("parked", 50_500), ("new", 1_500), ("old", 9_500)], "3")
    assert await listed(cursor="3") == ([("done", 500)], None)
    assert await listed(state="HELD,CANCELLED") == ([("parked", 50_500)], None)
    assert await listed(process="other") == ([], None)


async def test_an_alert_gets_its_text_from_the_hubs_catalog():
    hub = Hub("east")
    await hub.receive("east", alerts=[{"name": "FromANewerRelease", "severity": "ticket"}, PAGE])
    page = await site_lists.list_across([hub.site("east")], site_lists.ALERTS, {})
    known, unknown = SiteAlertPage.model_validate(page).items
    assert known.text.startswith("An effect of orders has been in doubt")
    assert (unknown.name, unknown.text) == ("FromANewerRelease", "")


@pytest.mark.parametrize(
    ("report", "age_ms", "health"),
    [
        ({"nodes": [{"id": "n1", "up": True}]}, 0, "healthy"),
        ({"nodes": [{"id": "n1", "up": False}]}, 0, "degraded"),
        ({"alerts": [{**PAGE, "severity": "ticket"}]}, 0, "degraded"),
        ({"alerts": [PAGE]}, 0, "critical"),
        ({"alerts": [{**PAGE, "silenced": True}]}, 0, "healthy"),
        ({"alerts": [PAGE]}, 31_000, "unknown"),
    ],
)
async def test_health(report, age_ms, health):
    hub = Hub("east")
    await hub.receive("east", **report)
    hub.now_ms += age_ms
    assert site_views.summary(hub.site("east"))["health"] == health


@pytest.mark.parametrize(
    ("environment", "process", "failed", "processes"),
    [("*", "*", 10, 2), ("prod", "*", 7, 2), ("prod", "orders", 1, 1), ("dev", "*", 0, 0)],
)
async def test_a_caller_sees_only_what_its_grants_cover(environment, process, failed, processes):
    hub = Hub("east")
    await hub.receive(
        "east",
        environments=[{"environment": "prod", "failed": 7}, {"environment": "test", "failed": 3}],
        processes=[{**ORDERS, "failed": 1}, {**ORDERS, "process": "bills", "failed": 2}],
        alerts=[PAGE],
    )
    caller = Actor(ActorKind.USER, "anna", rights=(Right(("site.read",), environment, process),))
    with visibility.limited_to(caller, "site.read"):
        view = site_views.detail(hub.site("east"))
    assert (view["counts"]["failed"], len(view["processes"])) == (failed, processes)
    assert len(view["alerts"]) == (environment == "*")


@pytest.mark.parametrize(
    ("is_connected", "code", "age_ms", "expected"),
    [
        (False, "site_restored", 0, ("refused", "site_restored")),
        (True, "site_cloned", 0, ("connected", "site_cloned")),
        (True, "site_cloned", HOUR_MS, ("connected", "")),
        (False, "link_down", 0, ("offline", "")),
    ],
)
def test_link_states(is_connected, code, age_ms, expected):
    hub = Hub("east" if is_connected else "west")
    link = hub.site("east", error_code=code, error_at_ms=NOW_MS - age_ms).link
    assert (link["state"], link["refusal"]) == expected


async def test_metrics():
    hub, registry = Hub("east", "west"), CollectorRegistry()
    exported = SiteMetrics(registry)
    for name in ("east", "west"):
        await hub.receive(name, alerts=[PAGE], environments=[{"environment": "prod", "parked": 4}])
    hub.now_ms += 2_000
    hub.connected.remove("west")
    sites = [
        hub.site("east", sent_bytes=9, reconnects=2, certificate_expires_at_ms=5_000),
        hub.site("west", error_code="site_restored", error_at_ms=NOW_MS),
    ]
    exported.update_hub(await metrics.measure(exported, sites, ["prod"]))
    for name, labels, value in (
        ("sites", {"state": "refused"}, 1),
        ("sites", {"state": "offline"}, 0),
        ("site_link_up", {"site": "east"}, 1),
        ("site_link_up", {"site": "west"}, 0),
        ("site_link_refused", {"site": "west", "reason": "site_restored"}, 1),
        ("site_link_bytes_total", {"site": "east", "direction": "sent"}, 9),
        ("site_link_reconnects_total", {"site": "east"}, 2),
        ("site_report_age_seconds", {"site": "west"}, 2),
        ("site_executions", {"site": "west", "state": "parked"}, 4),
        ("site_alerts", {"site": "east", "severity": "page"}, 1),
        ("site_alerts", {"site": "west", "severity": "page"}, None),
        ("site_certificate_expiry_timestamp_seconds", {"site": "east"}, 5),
        ("site_rollout_halted", {"environment": "prod"}, 1),
    ):
        assert figure(registry, name, **labels) == value, (name, labels)
    exported.update_hub({})
    assert figure(registry, "site_link_up", site="east") is None
