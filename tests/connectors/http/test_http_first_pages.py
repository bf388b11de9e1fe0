"""A first page that announces further ones replaces nothing."""

import json
import sqlite3
from contextlib import closing

import pytest

from molecule.connector_base.http.lists.first_pages import sign_of_more
from tests.fakes.loads import Load
from tests.fakes.scripted_http import serving

ITEMS = {"items": [{"id": 1}, {"id": 2}]}
PAGES = {"type": "http.paginate", "items": "items"}
CURSOR = PAGES | {"by": "cursor"}
REQUEST = {"type": "http.request"}
TARGETS = {
    "table": [{"id": "save", "type": "sql.replace", "connection": "db", "table": "t"}],
    "file": [
        {"id": "csv", "type": "combine", "format": "csv"},
        {"id": "save", "type": "file.write", "connection": "dir", "path": "t", "format": "bytes"},
    ],
}


@pytest.fixture(params=TARGETS)
async def copy(request, tmp_path):
    """Replaces a target that holds the ID 9, and returns its IDs and all messages."""
    path, file = tmp_path / "store.db", tmp_path / "t"

    async def run(fields, first, later=None):
        server.answer = lambda sent, _: first if sent.query.get("page", "1") == "1" else later
        steps = [{"id": "read", "connection": "api", "path": "/"} | fields]
        if fields["type"] == "http.request":
            steps.append({"id": "rows", "type": "split", "path": "items"})
        connections = {
            "api": ("http", json.dumps({"base_url": server.url})),
            "db": ("sql", json.dumps({"url": f"sqlite:///{path}"})),
            "dir": ("file", json.dumps({"root": str(tmp_path)})),
        }
        load = Load(f"steps: {json.dumps(steps + TARGETS[request.param])}", connections)
        outcome = await load.outcome()
        ids = [one for (one,) in database.execute("SELECT id FROM t ORDER BY id")]
        if request.param == "file":
            ids = [int(one) for one in file.read_text().split()[1:]]
        return ids, f"{outcome.error or ''}{load.warnings}"

    file.write_text("id\n9\n")
    with closing(sqlite3.connect(path)) as database:
        database.executescript("CREATE TABLE t (id); INSERT INTO t VALUES (9)")
        async with serving() as server:
            yield run


@pytest.mark.parametrize(
    ("fields", "around", "message"),
    [
        (CURSOR | {"next": "nextRecordUrl"}, {"nextRecordsUrl": "/2"}, "`nextRecordsUrl`"),
        (CURSOR | {"next": "ofset"}, {"offset": "itr1"}, "`ofset` is missing, but `offset`"),
        (CURSOR | {"next": "after"}, {"offset": "itr1"}, "`offset` has a value"),
        (CURSOR | {"next": "after"}, {"done": False}, "`done` is false"),
        (REQUEST, {"has_more": True}, "only one page"),
        (REQUEST, {"total_count": 6}, "2 of 6 items"),
        (REQUEST | {"query": {"limit": "2"}}, {"has_more": True}, "only one page"),
    ],
)
async def test_a_sign_of_further_pages_fails(copy, fields, around, message):
    stored, messages = await copy(fields, ITEMS | around)
    assert stored == [9]
    assert message in messages


@pytest.mark.parametrize(
    ("fields", "around"),
    [
        (CURSOR | {"next": "nextRecordsUrl"}, {"done": True}),
        (CURSOR | {"next": "next_offset"}, {"offset": "0"}),
        (CURSOR | {"next": "paging.next_cursor"}, {"paging": {"prev_cursor": "a"}}),
        (CURSOR | {"next": "paging.cursors.after"}, {"paging": {"cursors": {"before": "a"}}}),
        (CURSOR | {"next": "meta.after_cursor"}, {"meta": {"before_cursor": "a"}}),
        (CURSOR | {"next": "pagination.after"}, {"pagination": {"filter": "a", "page": 1}}),
        (REQUEST, {"has_more": False}),
        (REQUEST, {"total": 250}),
        (REQUEST, {"total_count": 2}),
        (REQUEST | {"query": {"page": "${1}"}}, {"has_more": True}),
        (PAGES | {"more": "false"}, {"has_more": True, "total": 6}),
    ],
)
async def test_a_list_of_one_page_is_stored(copy, fields, around):
    assert await copy(fields, ITEMS | around) == ([1, 2], "")


async def test_an_empty_page_with_an_error_status_replaces_nothing(copy):
    refusal = {"items": [], "message": "Rate limit exceeded", "code": 429}
    ids, messages = await copy(PAGES | {"by": "page"}, ITEMS, refusal)
    assert ids == [9]
    assert "`code` has a value" in messages


@pytest.mark.parametrize(
    ("body", "query", "link", "sign"),
    [
        (ITEMS | {"page": 1, "total_pages": 3}, "", "", "it has 3 pages"),
        (ITEMS | {"page": 3, "total_pages": 3}, "", "", ""),
        (ITEMS | {"meta": {"next_cursor": "a"}}, "", "", "`meta.next_cursor` names a next page"),
        (ITEMS | {"has_more": False, "next": "a"}, "", "", ""),
        (ITEMS | {"offset": 0, "total": 5}, "", "", "it has 2 of 5 items"),
        (ITEMS | {"has_more": True}, "limit=1", "", ""),
        (ITEMS | {"total_count": 2}, "per_page=2", "", ""),
        (ITEMS["items"], "per_page=2", "", "the page is full"),
        (ITEMS["items"], "per_page=3", "", ""),
        (ITEMS["items"], "limit=2", "", ""),
        (ITEMS["items"], "", '</c?page=2>; rel="next"', "the `Link` header names a next page"),
        (ITEMS["items"], "", '</c?page=1>; rel="prev"', ""),
    ],
)
def test_the_signs_of_a_further_page(body, query, link, sign):
    assert sign_of_more(body, {"link": link} if link else {}, f"GET /c?{query}") == sign
