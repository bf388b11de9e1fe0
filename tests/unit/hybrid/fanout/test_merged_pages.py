"""Paging through several clusters returns each row once, in order."""

import random

import pytest

from molecule.hybrid.fanout.orders import order_of
from molecule.hybrid.fanout.pages import merged_page
from molecule.hybrid.fanout.replies import Replies
from molecule.model.errors import InvalidInput, LinkDown
from molecule.model.responses.dead_letters import DeadLetterPage
from molecule.model.responses.executions import ExecutionPage

ORDER = order_of(DeadLetterPage, {}, 0)


class Fleet:
    """Clusters whose rows have the same IDs and many equal times, and whose pages may be short."""

    def __init__(self, seed, sites):
        self.random, self.offline = random.Random(seed), set()
        self.rows = {f"s{number}": [] for number in range(sites)}
        for name in self.rows:
            count = self.random.choice([0, 1, 7, 60])
            for at_ms in sorted(self.random.choices(range(1, 12), k=count)):
                self.add(name, at_ms)

    def add(self, name, at_ms):
        rows = self.rows[name]
        rows.insert(0, {"id": len(rows), "at_ms": at_ms, "site": name})

    def listed(self):
        return sorted(
            (row for rows in self.rows.values() for row in rows), key=lambda row: -row["at_ms"]
        )

    async def read(self, queries):
        replies = Replies()
        for name, query in queries.items():
            if name in self.offline:
                replies.errors[name] = LinkDown("offline")
                continue
            below = int(query.get("cursor", 10**6))
            rows = [row for row in self.rows[name] if row["id"] < below]
            page = rows[: int(query["limit"])]
            replies.views[name] = {
                "items": [row for row in page if not row.get("is_resolved")],
                "next": str(page[-1]["id"]) if len(rows) > len(page) else None,
            }
        return replies

    async def pages(self, *limits):
        cursor = ""
        while cursor is not None:
            limit = self.random.choice(limits)
            page = await merged_page(self.read, list(self.rows), ORDER, {"cursor": cursor}, limit)
            assert len(page["items"]) <= limit
            yield page
            cursor = page["next"]


@pytest.mark.parametrize("change", ["none", "added", "resolved"])
@pytest.mark.parametrize(("sites", "limits"), [(1, [7]), (3, [1, 5, 40]), (40, [100])])
async def test_each_row_is_listed_once(sites, limits, change):
    for seed in range(15):
        fleet, seen = Fleet(seed, sites), []
        expected = [dict(row) for row in fleet.listed()]
        async for page in fleet.pages(*limits):
            seen += page["items"]
            if change == "added":
                fleet.add(fleet.random.choice(list(fleet.rows)), 99)
            for row in page["items"] if change == "resolved" else ():
                fleet.rows[row["site"]][-1 - row["id"]]["is_resolved"] = True
        assert seen == expected, seed


async def test_every_page_names_an_offline_or_faulty_site():
    fleet = Fleet(0, 4)
    fleet.offline.add("s0")
    expected = [row for row in fleet.listed() if row["site"] in ("s2", "s3")]
    fleet.add("s1", "noon")
    pages = [page async for page in fleet.pages(3)]
    assert [row for page in pages for row in page["items"]] == expected
    for page in pages:
        codes = {one["site"]: one["error_code"] for one in page["sites_not_answered"]}
        assert codes == {"s0": "link_down", "s1": "internal"}


@pytest.mark.parametrize("cursor", ["sites.", "sites.é", "sites.abcd"])
async def test_a_damaged_cursor_is_refused(cursor):
    with pytest.raises(InvalidInput, match="cursor"):
        await merged_page(Fleet(0, 1).read, ["s0"], ORDER, {"cursor": cursor}, 5)


def test_unfinished_executions_come_first_and_the_others_by_their_end():
    times = (("WAITING", 1, 1), ("FAILED", 2, 9), ("COMPLETED", 3, 4))
    rows = [
        {"state": state, "accepted_at_ms": start, "changed_at_ms": end}
        for state, start, end in times
    ]
    assert sorted(rows, key=order_of(ExecutionPage, {}, 10).key, reverse=True) == rows
