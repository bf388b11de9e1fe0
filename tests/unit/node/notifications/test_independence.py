"""Notifications do not depend on one wall clock and are distinct between clusters."""

from tests.unit.node.notifications.notifier_fixture import Site, make_notification


async def test_a_wall_clock_that_is_hours_ahead_repeats_nothing_each_second() -> None:
    """As that of machines that were paused: cluster time follows slowly."""
    site = Site(repeat_ms=3_600_000)
    site.wall_ms += 6 * 3_600_000
    await site.notifier.notify(make_notification())
    assert [await site.round() for _ in range(3)] == [[["a"]], [], []]
    site.now_s += 3_600
    assert await site.round() == [["a"]]


async def test_two_clusters_with_one_receiver_have_incidents_of_their_own() -> None:
    """The same alert in both was one incident, and its end in one closed it for the other."""
    parts = set()
    for cluster in ("east", "west"):
        site = Site(by="pagerduty")
        site.cluster = cluster
        site.notifier = site.leader()
        await site.notifier.notify(make_notification())
        await site.round()
        parts.add(site.sent[0].delivery.part)
    assert len(parts) == 2
