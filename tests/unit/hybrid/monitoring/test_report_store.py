"""The hub stores reports rarely, but early enough for the next leader."""

from molecule.hybrid.monitoring.report_store import SITE_REPORTS
from molecule.hybrid.records import SITES, SiteRecord
from molecule.model.hybrid.report import PROCESSES_MAX
from molecule.node.queries.change_feed import ChangeFeed
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.hybrid.monitoring.hub import Hub


async def test_a_report_is_stored_on_connecting_and_when_the_link_drops():
    hub = Hub("east")
    for number in range(100):
        hub.now_ms += 3_000
        await hub.receive("east", software=str(number))
        await hub.reports.sweep()
    assert hub.commits == 1

    hub.connected.clear()
    for _ in range(3):
        hub.now_ms += 600_000
        await hub.reports.sweep()
    assert hub.commits == 2

    hub.fail_over()
    assert (hub.site("east").reported("software"), hub.site("east").report_age_ms) == (
        "99",
        1_800_000,
    )


async def test_many_sites_are_stored_in_batches():
    hub = Hub(*(f"s{number}" for number in range(25)))
    for site in hub.connected:
        await hub.receive(site, software="1")
    for _ in range(5):
        await hub.reports.sweep()
    assert (hub.commits, len(hub.all(SITE_REPORTS))) == (3, 25)


async def test_a_new_leader_does_not_take_a_confirmation_for_its_stored_report():
    hub = Hub("east")
    await hub.receive("east", software="1")
    await hub.reports.sweep()
    hub.now_ms += 1_000
    assert await hub.receive("east")
    assert hub.site("east").report_age_ms == 0
    hub.fail_over()
    assert hub.site("east").reported("software") == "1"
    assert not await hub.receive("east")


async def test_removing_or_enrolling_a_site_again_drops_its_report():
    hub = Hub("east", "west")
    for site in hub.connected:
        await hub.receive(site, software="1")
    await hub.reports.sweep()
    hub.change(SITES.delete("east"), SITES.put("west", SiteRecord(enrolment="2")))
    await hub.reports.sweep()
    assert "east" not in hub.all(SITE_REPORTS)
    assert hub.reports.latest("east") is hub.reports.latest("west") is None
    assert not await hub.receive("east", software="1")


async def test_a_report_that_exceeds_a_record_is_stored_shortened():
    hub = Hub("east")
    process = {"environment": "e" * 100, "process": "p" * 100, "completed": 10**15}
    await hub.receive("east", processes=[process] * PROCESSES_MAX)
    await hub.reports.sweep()
    hub.fail_over()
    site = hub.site("east")
    assert len(site.reported("processes")) == site.reported("processes_omitted") == 100


async def test_the_records_of_sites_have_their_own_change_topic():
    hub = Hub("east")
    feed = ChangeFeed(state=lambda: hub.replica.state)

    def changed(index):
        return {
            name for name, at in feed.view(index=index, leader="")["topics"].items() if at == index
        }

    assert {"access", "sites"} <= changed(1)
    await hub.receive("east", software="1")
    await hub.reports.sweep()
    assert changed(2) == {"sites"}
    hub.change(wire.AccessChange(kind="user", name="anna", value=b"{}"))
    assert changed(3) == {"access"}
