"""Paginated queries of queues."""

import pytest

from molecule.cluster.views import queue_views
from molecule.model.errors import InvalidInput, NotFound
from molecule.node.queries.queues import QueueQueries
from tests.unit.cluster.builders import ENVIRONMENT, NOW_MS, Replica


@pytest.fixture
def replica() -> Replica:
    found = Replica()
    token = found.start("e1")
    for number in (1, 2, 3):
        found.put("e1", token, f"f{number}", f'{{"n":{number}}}', key="k")
    found.take("e1", token, "g")
    found.collect("e1", token, "h", '{"value":1}', key="A1", timeout_ms=5_000)
    return found


def test_queues_and_lists_are_told_in_numbers(replica: Replica) -> None:
    collected, parcels = queue_views.list_queues(replica.state, ENVIRONMENT)
    assert (collected["collects"], collected["until_ms"]) == ("orders/gather A1", NOW_MS + 5_000)
    result = {
        name: parcels[name] for name in ("queue", "items", "taken", "oldest_at_ms", "collects")
    }
    assert result == {
        "queue": "parcels",
        "items": 3,
        "taken": 1,
        "oldest_at_ms": NOW_MS,
        "collects": "",
    }
    assert queue_views.list_queues(replica.state, "elsewhere") == []


async def test_items_come_in_pages_with_who_has_them(replica: Replica) -> None:
    reads = QueueQueries(state=lambda: replica.state, page_size_max=100)
    first = await reads.items(f"{ENVIRONMENT}/parcels", {"limit": "2"})
    assert [(one["value"], one["execution"]) for one in first["items"]] == [
        ({"n": 1}, "e1"),
        ({"n": 2}, ""),
    ]
    last = await reads.items(f"{ENVIRONMENT}/parcels", {"cursor": first["next"]})
    assert ([one["value"] for one in last["items"]], last["next"]) == ([{"n": 3}], None)
    listed = await reads.queues("", {})
    assert len(listed["items"]) == 2


async def test_an_unknown_queue_or_invalid_cursor_is_refused(replica: Replica) -> None:
    reads = QueueQueries(state=lambda: replica.state, page_size_max=100)
    with pytest.raises(
        NotFound, match="queue letters in environment test is empty or does not exist"
    ):
        await reads.items(f"{ENVIRONMENT}/letters", {})
    with pytest.raises(InvalidInput, match="cursor"):
        await reads.items(f"{ENVIRONMENT}/parcels", {"cursor": "x"})
