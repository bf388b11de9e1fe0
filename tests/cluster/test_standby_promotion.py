"""A promoted standby takes over from a primary that was cut off, which then rejoins."""

import json
from pathlib import Path

import pytest

from chaos.locations.cluster import PRIMARY, TwoLocations
from molecule.api.routes.cluster.standby_recovery import StandbyPromotion
from tests.cluster.cluster import MOVED_WITHIN_S
from tests.cluster.polling import retry_until_success, wait_for
from tests.cluster.test_standby import LARGE, start_switchover, status_becomes

pytestmark = pytest.mark.asyncio(loop_scope="session")

PROMOTE = "/api/v1/standby/promote"


async def becomes_fenced(cluster: TwoLocations, node: str) -> None:
    async def check() -> bool | None:
        return (await cluster.get("/readyz", at=node)).json().get("role") == "fenced" or None

    await wait_for(check, f"{node} to be fenced", MOVED_WITHIN_S, lambda: cluster.log(node))


async def test_promotion_fencing_rejoin_and_failback(tmp_path: Path) -> None:
    async with TwoLocations(tmp_path, primary=1, standby=1) as cluster:
        await cluster.recorder.start()
        await cluster.fragile.start()
        await cluster.apply()
        await retry_until_success(
            lambda: cluster.post("/api/v1/standby/protection", {"mode": "on"}, at="n1")
        )
        before = await cluster.accepted("once", "pay.before", at="n1", text=LARGE)
        await cluster.all_completed([before], at="s1")
        for node in ("n1", "s1"):
            refused = await cluster.post(PROMOTE, {}, at=node)
            assert refused.status_code == 409
            assert "the primary is healthy" in refused.text
        assert (await cluster.get("/readyz", at="s1", location="active")).status_code == 503

        cluster.cut_locations()
        lost = await cluster.accepted("once", "pay.lost", at="n1")
        await cluster.becomes(
            lost, lambda shown: shown["reason"] == "standby", what="waiting", at="n1"
        )
        promoted = await cluster.molecule("standby", "promote", "-o", "json", at="s1")
        assert promoted.returncode == 0, promoted.stderr
        report = StandbyPromotion(**json.loads(promoted.stdout))
        assert (report.location, report.protected) == ("dc2", True)
        assert set(report.former_nodes) == set(cluster.nodes[PRIMARY])
        repeated = await retry_until_success(lambda: cluster.post(PROMOTE, {}, at="s1"))
        assert repeated.json()["promoted_at_ms"] == report.promoted_at_ms
        after = [await cluster.accepted("once", name, at="s1") for name in ("pay.lost", "pay.new")]
        await cluster.all_completed(after, at="s1")
        assert (await cluster.get("/readyz", at="s1", location="active")).status_code == 200

        cluster.heal()
        await becomes_fenced(cluster, "n1")
        for probe in ("/livez", "/startupz"):
            assert (await cluster.get(probe, at="n1")).status_code == 200
        configs = [str(cluster.place(node).config) for node in cluster.nodes[PRIMARY]]
        rejoin = ("standby", "rejoin", "-o", "json", "--config", *configs)
        rejoined = await cluster.molecule(*rejoin, at="s1")
        assert rejoined.returncode == 0, rejoined.stderr
        (unseen,) = json.loads(rejoined.stdout)["unreplicated"]
        assert (unseen["id"], unseen["idempotency_key"]) == (lost, "pay.lost")
        await cluster.wait_until_standby(PRIMARY)
        assert (await cluster.molecule(*rejoin, at="s1")).stdout == rejoined.stdout

        await start_switchover(cluster, PRIMARY)
        await status_becomes(cluster, active=PRIMARY, switchover="")
        await cluster.all_completed([await cluster.accepted("once", "pay.back", at="n1")])
        assert list(cluster.recorder.counts("pay").values()) == [1] * 4
        assert not cluster.recorder.questions
