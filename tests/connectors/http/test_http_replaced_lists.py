"""A paged list that replaces a table is complete, or the table stays as it was."""

import json
import random
import sqlite3
from contextlib import closing

import pytest

from tests.fakes.loads import Load
from tests.fakes.scripted_http import serving

OLD = [-1]
OFFSET = {"by": "offset", "total": "total"}


@pytest.fixture
async def copy(tmp_path):
    """Replaces a table from pages, and returns its IDs, the error and the warnings."""
    path = tmp_path / "store.db"

    def sql(script):
        with closing(sqlite3.connect(path)) as database, database:
            return [database.execute(one).fetchall() for one in script.split(";")][-1]

    async def run(answer, **fields):
        sql("DROP TABLE IF EXISTS t; CREATE TABLE t (id, price); INSERT INTO t VALUES (-1, 0)")
        server.answer = lambda request, _: answer(
            int(request.query.get("page", int(request.query.get("offset", 0))))
        )
        read = {"id": "read", "type": "http.paginate", "connection": "api", "path": "/"}
        read |= {"items": "items", "by": "page"} | fields
        if fields.get("type") == "odata.query":
            read = {"id": "read", "connection": "api"} | fields
        save = {"id": "save", "type": "sql.replace", "connection": "db", "table": "t"}
        connections = {
            "api": (read["type"].partition(".")[0], json.dumps({"base_url": server.url})),
            "db": ("sql", json.dumps({"url": f"sqlite:///{path}"})),
        }
        load = Load(f"steps: {json.dumps([read, save])}", connections)
        outcome = await load.outcome()
        return [one for (one,) in sql("SELECT id FROM t ORDER BY id")], outcome.error, load.warnings

    async with serving() as server:
        yield run


def items(ids):
    return [{"id": one, "price": 7} for one in ids]


def page(number, count=30, **around):
    return {"items": items(range(count)[10 * (number - 1) : 10 * number]), **around}


def listed(*pages, **around):
    return lambda n: {"items": items(pages[n - 1] if n <= len(pages) else []), **around}


def ends_with(count, **around):
    return lambda n: page(n, count) if 10 * (n - 1) < count else page(n, count, **around)


GAP = listed(range(10), [], range(10, 25))
UNSTABLE = listed(range(10), range(10, 20), [*range(21, 30), 5], total=30)


@pytest.mark.parametrize(
    ("answer", "fields", "problem"),
    [
        (ends_with(10, error="backend timeout"), {}, "`error` has a value"),
        (ends_with(20, errors=[{"message": "timeout"}]), {}, "`errors` has a value"),
        (ends_with(20, meta={"error_code": 17}), {}, "`meta.error_code` has a value"),
        (ends_with(0, error="backend timeout"), {}, "`error` has a value"),
        (lambda n: page(n + 1, first=n == 0, last=n >= 2), {}, "set `first: 0`"),
        (lambda n: page(n + 1, 5, hasPrevious=n > 0), {}, "set `first: 0`"),
        (lambda n: page(n + 1, 25, totalPages=3, totalElements=25), {}, "only 2 of 3 pages"),
        (lambda n: page(n, 20, meta={"last_page": 3, "total": 30}), {}, "only 2 of 3 pages"),
        (lambda n: page(n, 20, pagination={"total_pages": 3}), {}, "only 2 of 3 pages"),
        (lambda n: page(n, 20, total=30), {"total": "total"}, "only 20 of 30 items"),
        (lambda _: page(1, total=30, has_more=True), {"by": "link"}, "`has_more` is true"),
        (UNSTABLE, {"total": "total"}, "on more than one page"),
        (listed(range(10), [], range(20, 30), last_page=3, total=30), {}, "only 2 of 3 pages"),
        (UNSTABLE, {}, "on more than one page"),
        (ends_with(20, status="busy"), {}, "only this page has `status`"),
        (lambda n: page(n + 1, 25), {}, "page 0 has items.*`first: 0`"),
        (lambda n: page(n + 1, 5), {}, "page 0 has items"),
        (lambda n: page(n + 1, 25, has_more=n < 2), {"more": "has_more"}, "page 0 has items"),
        (GAP, {}, "page 2 is empty, but the next one has items.*`more: true`"),
        (lambda at: GAP(at // 10 + 1), {"by": "offset"}, "page 2 is empty"),
        (lambda at: page(at + 1, 25), {"by": "offset"}, "seems to count pages"),
        (lambda at: page(at + 1, 250), {"by": "offset"}, "seems to count pages"),
    ],
)
async def test_an_incomplete_list_replaces_nothing(copy, answer, fields, problem):
    ids, error, _ = await copy(answer, **fields)
    assert ids == OLD
    assert all(part in error for part in problem.split(".*"))


@pytest.mark.parametrize(
    ("answer", "fields", "expected"),
    [
        (lambda n: page(n, 20, total=29 - n), {"total": "false"}, range(20)),
        (lambda n: page(n, 20, total=30, total_pages=3), {"total": "false"}, range(20)),
        (lambda n: page(n, total=30, total_pages=3), {"more": "false"}, range(10)),
        (lambda n: page(n, 20, total=20, total_pages=3), {}, range(20)),
        (lambda n: page(n + 1, first=n == 0, totalPages=3), {"first": 0}, range(30)),
        (lambda n: page(n, errmsg="ok", error={"code": 0}), {}, range(30)),
        (ends_with(20, message="No more results"), {"detect_errors": False}, range(20)),
        (lambda n: page(n, 20, total=900 - 200 * n), {}, range(20)),
        (ends_with(25, error="out of range"), {}, range(25)),
        (ends_with(20, error="out of range"), {"detect_errors": False}, range(20)),
        (listed([1, 1, 2], [3, 2, 4], total=6), {"total": "total"}, [1, 1, 2, 2, 3, 4]),
        (listed(range(10), [], range(10, 20), last_page=3, total=20), {}, range(20)),
        (listed(range(8), [], range(8, 18), last_page=3), {}, range(18)),
        (lambda n: page(n + 1, 25), {"first": 0}, range(25)),
        (GAP, {"more": "true", "total": "false"}, range(25)),
        (lambda n: page(max(n, 1), 25), {}, range(25)),
        (lambda n: page(n or 3, 25), {}, range(25)),
        (lambda n: page(n, 25) if n else {"items": items(range(25))}, {}, range(25)),
        (lambda n: page(n, 25) if n else {"error": "page must be positive"}, {}, range(25)),
        (lambda at: {"items": items(range(25)[at : at + 10])}, {"by": "offset"}, range(25)),
    ],
)
async def test_a_right_job_still_replaces_its_table(copy, answer, fields, expected):
    ids, error, _ = await copy(answer, **fields)
    assert (ids, error) == (list(expected), "")


@pytest.mark.parametrize(
    ("answer", "fields", "count"),
    [
        (lambda n: page(n, 20, total=140), {}, 20),  # The sum of the prices.
        (lambda n: page(n, 7, total=9), {}, 7),
        (listed(range(8), range(8, 18), total=20), {}, 18),
        (lambda n: page(n, total=30), {"items": "$list(items[id < 5])"}, 5),
        (lambda _: page(1, total=30), {"by": "link", "query": {"limit": 10}}, 10),
        (lambda n: page(n, 20, total_count=900), {}, 20),  # Unfiltered.
        (lambda n: page(n, 20, page_count=40), {}, 20),  # A document's comments.
        (lambda n: page(n, 20, page_count=3), {}, 20),
        (listed(range(10), range(9, 19)), {}, 19),
    ],
)
async def test_a_number_counts_the_items_unless_the_author_denies_it(copy, answer, fields, count):
    ids, error, _ = await copy(answer, **fields)
    assert (ids, "`total: false`" in error) == (OLD, True)
    ids, error, _ = await copy(answer, **fields, total="false")
    assert (set(ids), error) == (set(range(count)), "")


@pytest.mark.parametrize(("limit", "expected"), [({}, OLD), ({"top": 10}, list(range(10)))])
async def test_a_capped_odata_query_replaces_nothing(copy, limit, expected):
    query = {"type": "odata.query", "entity_set": "Items"} | limit
    ids, error, _ = await copy(lambda _: {"value": items(range(10)), "@odata.count": 30}, **query)
    assert (ids, "only 10 of 30" in error) == (expected, not limit)


@pytest.mark.parametrize(
    "fields",
    [
        OFFSET,
        {"by": "offset"},
        {"total": "total"},
        {"more": "more"},
        {"by": "next", "next": "next"},
    ],
)
async def test_deletions_at_the_source_hide_no_other_row(copy, fields):
    generator = random.Random(3)
    for _ in range(12):
        live, requests = list(range(47)), []
        deletions = {generator.randrange(1, 6): generator.randint(1, 3) for _ in range(2)}

        def answer(position, live=live, requests=requests, deletions=deletions):
            for _ in range(deletions.get(len(requests), 0)):
                live.remove(generator.choice(live))
            requests.append(position)
            start = position if "by" in fields else 10 * (position - 1)
            more = start + 10 < len(live)
            around = {"total": len(live), "more": more}
            around["next"] = f"/?offset={start + 10}" if more else None
            return {"items": items(live[start : start + 10]), **around}

        ids, error, warnings = await copy(answer, **fields)
        assert (error, warnings) == ("", ""), requests
        assert set(live) <= set(ids), requests
        assert len(ids) == len(set(ids)), requests


async def test_a_shift_that_cannot_be_undone_replaces_nothing(copy):
    def answer(offset):
        live = [0, 0, *range(1, 29)][offset > 0 :]
        return {"items": items(live[offset : offset + 10]), "total": len(live)}

    ids, error, _ = await copy(answer, **OFFSET)
    assert ids == OLD
    assert "items were removed while the list was read" in error
