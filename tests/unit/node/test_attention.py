"""The account is green only if every check has been made and has passed."""

from typing import Any

import pytest

from molecule.node.attention.account import judge
from molecule.node.attention.sources import Sources

ORDERS = {"environment": "prod", "process": "orders"}


def cluster(*problems: tuple[str, dict[str, str]]) -> dict[str, Any]:
    listed = [{"name": name, "labels": labels, "detail": ""} for name, labels in problems]
    return {"leader": "n1", "nodes": [], "counts": {}, "problems": listed}


def alerts(name: str, **fields: Any) -> dict[str, Any]:
    usual = {"state": "firing", "silent_until_ms": 0, "severity": "page", "acknowledged": None}
    return {"items": [{"name": name, "text": "It is broken.", **usual, **fields}]}


def site(link: str = "offline", **fields: Any) -> dict[str, Any]:
    usual = {"name": "east", "link": {"state": link}, "health": "healthy", "deployment_states": {}}
    return {"items": [usual | fields]}


def titles(**views: Any) -> list[str]:
    return [item["title"] for item in judge(Sources({"cluster": cluster(), **views}))["items"]]


@pytest.mark.parametrize(
    ("sources", "verdict", "summary"),
    [
        (Sources({"cluster": cluster()}), "well", "All is well"),
        (Sources({"cluster": cluster()}, is_limited=True), "well", "All that you may see is well"),
        (
            Sources({"cluster": cluster()}, {"syncs": "timeout"}),
            "problem",
            "1 thing needs attention",
        ),
        (Sources({"alerts": alerts("DiskSlow")}), "urgent", "1 thing needs attention now"),
        (
            Sources({"approvals": {"items": [ORDERS]}}),
            "well",
            "All is well, and decisions are waiting",
        ),
    ],
)
def test_the_verdict(sources: Sources, verdict: str, summary: str) -> None:
    account = judge(sources)
    assert (account["verdict"], account["summary"]) == (verdict, summary)


def test_a_user_without_a_role_is_not_told_that_all_is_well() -> None:
    account = judge(Sources(has_role=False, is_limited=True))
    assert (account["verdict"], account["items"][0]["title"]) == ("problem", "You have no role")


def test_a_problem_is_listed_once_and_ends_before_its_alert_does() -> None:
    down = cluster(("NodeDown", {"peer": "n2"}))
    assert titles(cluster=down, alerts=alerts("NodeDown")) == ["n2 is down"]
    assert titles(alerts=alerts("NodeDown")) == []
    assert titles(alerts=alerts("DiskSlow", silent_until_ms=1)) == []


def test_a_repaired_failure_ends_before_its_alert_does() -> None:
    firing = alerts("ExecutionFailed")
    assert titles(alerts=firing, failures={"failed": 0, "items": []}) == []
    assert titles(alerts=firing) == ["1 alert firing"]


def test_held_work_comes_first_and_its_trigger_is_not_listed_again() -> None:
    held = cluster(("NoBackup", {}), ("WorkHeld", ORDERS))
    assert titles(cluster=held, triggers={"items": [{**ORDERS, "state": "held"}]}) == [
        "1 process is on hold after a restore",
        "There is no backup",
    ]


def test_a_trigger_that_is_paused_at_one_site_is_listed() -> None:
    trigger = {**ORDERS, "state": "listening", "sites": [{"site": "east", "state": "paused"}]}
    assert titles(triggers={"items": [trigger]}) == ["1 trigger is paused"]


def test_everything_that_a_site_has_not_received_is_named() -> None:
    order = {"action": "pause", "name": "orders", "state": "waiting"}
    sites = site(deployment_states={"prod": "undelivered", "test": "deployed"}, orders=[order])
    assert [
        (item["title"], item["text"]) for item in judge(Sources({"sites": sites}))["items"]
    ] == [
        ("east is offline", "An offline site keeps running, but its work is not included here"),
        (
            "Changes have not reached 1 site",
            "east lacks a credential of prod and the order to pause orders",
        ),
    ]
    assert titles(sites=site("connected", deployment_states={"prod": "deployed"})) == []


def test_a_sync_has_each_of_its_reasons() -> None:
    record = {"counts": {"conflict": 2, "agreed": 5}, "error": "", "paused": False}
    syncs = {"items": [{**ORDERS, "records": [{**record, "differences": 0, "waits_long": True}]}]}
    (item,) = judge(Sources({"syncs": syncs}))["items"]
    assert item["text"] == "2 records need a person. A record has waited for a long time"
    assert item["subject"] == ORDERS
