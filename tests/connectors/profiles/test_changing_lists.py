"""A list step skips no record of a changing list, gets late changes, and refuses a cut page."""

import random
from datetime import UTC, datetime, timedelta

import pytest
from aiohttp import web

from tests.connectors.profiles import desk

SIZE = 5
HTTP = """\
protocol: http
title: App
records:
  rows: {list: /rows, items: value, changes: "/rows?since=${since}", changed: at, %s}
"""
PROFILES = {
    "offset": HTTP % "by: offset",
    "page": HTTP % "by: page",
    "link": HTTP % 'by: next, next: "`@odata.nextLink`"',
    "odata": "protocol: odata\nrecords: {rows: {entity_set: rows, key: id, changed: at}}\ntitle: A",
}
STYLES = pytest.mark.parametrize("style", PROFILES)


class Api:
    """Serves `rows` by position, and calls `before` with the number of each request."""

    def __init__(self):
        self.rows = [{"id": n} for n in range(23)]
        self.before, self.starts, self.has_total = lambda _: None, [], False
        self.position = lambda start: start
        self.store, self.baselines = {}, {}

    async def handle(self, request):
        self.before(len(self.starts))
        query = request.query
        start = int(query.get("offset", SIZE * (int(query.get("page", 1)) - 1)))
        self.starts.append(start)
        start = self.position(start)
        body = {"value": self.rows[start : start + SIZE]}
        if start + SIZE < len(self.rows):
            body["@odata.nextLink"] = f"rows?offset={start + SIZE}"
        return web.json_response(body | ({"total_count": len(self.rows)} if self.has_total else {}))

    async def outcome(self, style, settings=""):
        load = desk.load(self.server, f"type: app.rows.list{settings}", profile=PROFILES[style])
        load.node.store, load.node.baselines = self.store, self.baselines
        return await load.outcome()

    async def ids(self, style, settings=""):
        outcome = await self.outcome(style, settings)
        assert outcome.state == "COMPLETED", outcome.error
        return sorted(one["id"] for one in outcome.values)


@pytest.fixture
async def api(monkeypatch):
    api = Api()
    monkeypatch.setattr(desk.Server, "handle", lambda _, request: api.handle(request))
    async with desk.serving() as api.server:
        yield api


@STYLES
@pytest.mark.parametrize("removed", [1, 5, 9])
async def test_removed_records_hide_no_others(api, style, removed):
    def remove(_):
        if api.starts and max(api.starts) >= 8 and len(api.rows) == 23:
            del api.rows[:removed]

    api.before = remove
    assert await api.ids(style) == list(range(23))


@pytest.mark.parametrize("style", ["offset", "page"])
async def test_a_constant_total_hides_no_removal(api, style):
    def replace_first(number):
        if number == 1:
            api.rows = [*api.rows[1:], {"id": 23}]

    api.before, api.has_total = replace_first, True
    assert await api.ids(style) == list(range(24))


@STYLES
async def test_a_removal_before_the_last_record_does_not_end_the_list(api, style):
    del api.rows[6:]
    api.before = lambda number: number == 1 and api.rows.pop(0) and api.rows.pop(0)
    assert await api.ids(style) == list(range(6))


@pytest.mark.slow
@STYLES
@pytest.mark.parametrize("has_total", [False, True])
async def test_each_lasting_record_of_a_busy_list_is_output_once(api, style, has_total):
    api.has_total = has_total
    for seed in range(6):
        chance, api.rows = random.Random(seed), [{"id": n} for n in range(40)]

        def remove(_, chance=chance):
            for _ in range(chance.choice((0, 0, 1, 3))):
                if api.rows:
                    api.rows.pop(chance.randrange(len(api.rows)))

        api.before = remove
        ids = await api.ids(style)
        assert len(ids) == len(set(ids)), seed
        assert {one["id"] for one in api.rows} <= set(ids), seed


async def test_the_overlap_of_offsets_costs_no_further_request(api):
    assert await api.ids("offset") == list(range(23))
    assert api.starts == [0, 4, 8, 12, 16, 20, 22]


@pytest.mark.parametrize("is_refused", [False, True])
async def test_an_api_may_take_only_whole_pages(api, is_refused):
    def whole(start):
        if is_refused and start % SIZE:
            raise web.HTTPBadRequest
        return start // SIZE * SIZE

    del api.rows[20:]
    api.position = whole
    assert await api.ids("offset") == list(range(20))


@pytest.mark.parametrize("position", [lambda _: 0, lambda start: start * SIZE])
async def test_an_offset_that_is_ignored_or_counts_pages_fails(api, position):
    del api.rows[18:]
    api.position = position
    assert "the list is incomplete" in (await api.outcome("offset")).error


def changed(number, seconds_ago):
    at = datetime.now(UTC) - timedelta(seconds=seconds_ago)
    return {"id": number, "at": f"{at:%Y-%m-%dT%H:%M:%SZ}"}


@pytest.mark.parametrize("style", ["offset", "odata"])
@pytest.mark.parametrize(("lookback", "late"), [("", [3]), (", lookback: 1s", [])])
async def test_a_cursor_gets_a_late_change_once(api, style, lookback, late):
    cursor, api.rows = f", cursor: at{lookback}", [changed(1, 20), changed(2, 2)]
    assert await api.ids(style, cursor) == [1, 2]
    api.rows.append(changed(3, 10))
    assert await api.ids(style, cursor) == late
    assert await api.ids(style, cursor) == []


async def test_a_cursor_without_an_overlap_so_far_repeats_nothing(api):
    api.rows = [changed(1, 30), changed(2, 10)]
    await api.ids("offset", ", cursor: at, lookback: 0")
    assert await api.ids("offset", ", cursor: at, lookback: 0") == []
    for _ in range(2):
        assert await api.ids("offset", ", cursor: at") == []


async def test_a_numeric_cursor_has_no_overlap(api):
    assert len(await api.ids("offset", ", cursor: id")) == 23
    api.rows.append({"id": 23})
    assert await api.ids("offset", ", cursor: id") == [23]


@pytest.mark.parametrize(
    ("around", "settings", "is_whole"),
    [
        ({"error": {"message": "Too slow"}}, "", False),
        ({"errors": ["Too slow"]}, "", False),
        ({"status": "failure"}, "", False),
        ({"success": False}, "", False),
        ({"error": None, "errors": [], "errorCode": "000", "status": "ok"}, "", True),
        ({"id": 7, "status": "failed"}, "", True),
        ({"error": "Deprecated"}, ', error_if: "false"', True),
    ],
)
async def test_an_error_beside_the_items(around, settings, is_whole):
    page = {"value": [{"id": 1}], **around}
    outcome, _ = await desk.run("type: app.rows.list", page, profile=HTTP % f"by: none{settings}")
    if is_whole:
        assert outcome.values == [{"id": 1}]
    else:
        assert "a page reports an error beside its items" in outcome.error


@pytest.mark.parametrize(("invitation", "state"), [("true", "COMPLETED"), ("false", "FAILED")])
async def test_a_refusal_may_invite_a_retry(invitation, state):
    responses = (400, {}, {"Stripe-Should-Retry": invitation}), {"value": []}
    outcome, _ = await desk.run("type: app.rows.list", *responses, profile=HTTP % "by: none")
    assert outcome.state == state
