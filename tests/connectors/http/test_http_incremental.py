"""Incremental loads with the `cursor` of `http.paginate`, through the worker's runner."""

import datetime as dt

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from molecule.connector_base.http import incremental
from tests.components.faults import faults_of
from tests.fakes.loads import Load

ASKS = "cursor: at, cursor_parameter: after"


def at(hour):
    return f"2020-03-01T{hour:02}:00:00Z"


class Api:
    """Lists two items on a page, and reads `after` as strictly greater."""

    def __init__(self):
        self.items = {number: at(number) for number in (1, 2, 3)}
        self.order, self.broken_page, self.changes_after_first_page = "id", 0, {}
        self.asked, self.baselines, self.store, self.names = [], {}, {}, {}

    async def answer(self, request):
        sent = await request.json() if request.method == "POST" else request.query
        page, after = int(sent["page"]), sent.get("after")
        self.asked.append(after)
        rows = [
            {"id": id_, "at": value, "name": self.names.get(id_, "")}
            for id_, value in self.items.items()
            if not after or value > after
        ]
        rows.sort(key=lambda row: row[self.order])
        self.items |= self.changes_after_first_page
        status = 410 if page == self.broken_page else 200
        return web.json_response(rows[2 * page - 2 : 2 * page], status=status)

    def load(self, settings=ASKS, then=""):
        steps = f"[{{id: read, type: http.paginate, connection: api, by: page, {settings}}}{then}]"
        load = Load(f"steps: {steps}", {"api": ("http", f"{{base_url: '{self.url}'}}")})
        load.node.store, load.node.baselines = self.store, self.baselines
        return load

    async def ids(self, *arguments):
        return await self.finish(self.load(*arguments))

    async def finish(self, load):
        self.asked.clear()
        self.outcome, self.warnings = await load.outcome(), load.warnings
        return sorted(row["id"] for row in self.outcome.values if "id" in row)


@pytest.fixture
async def api():
    api = Api()
    async with RawTestServer(api.answer) as server:
        api.url = str(server.make_url(""))
        yield api


@pytest.mark.parametrize(
    ("settings", "asked"), [(ASKS, "2020-03-01T02:59:59Z"), ("cursor: at", None)]
)
async def test_later_loads_read_changes_and_ties(api, settings, asked):
    assert await api.ids(settings) == [1, 2, 3]
    api.items |= {4: at(3), 5: at(5)}
    assert await api.ids(settings) == [4, 5]
    assert set(api.asked) == {asked}
    assert await api.ids(settings) == []
    api.items[6] = at(4)
    assert 6 in await api.ids(f"{settings}, lookback: 2h")
    assert await api.ids(f"{settings}, lookback: 2h") == []
    assert await api.ids(f"{settings}, since: '{at(2)}'") == [2, 3, 4, 5, 6]


@pytest.mark.parametrize("value", [at(3), None])
async def test_an_item_comes_again_only_if_it_has_changed(api, value):
    api.items = dict.fromkeys((1, 2, 3), value)
    await api.ids("cursor: at")
    for name in ("new", ""):
        assert await api.ids("cursor: at") == []
        api.names[3] = name
        assert await api.ids("cursor: at") == [3]


@pytest.mark.parametrize("order", ["id", "at"])
@pytest.mark.parametrize("lookback", [0, 4])
async def test_a_long_list_keeps_its_whole_overlap(api, monkeypatch, order, lookback):
    monkeypatch.setattr(incremental, "_SHORT_LOAD_MAX", 1)
    api.items, api.order = {number: 1 + number * 5 % 13 for number in range(13)}, order
    settings = f"{ASKS}, method: POST, lookback: {lookback}"
    assert await api.ids(settings) == list(range(13))
    for _ in range(2):
        assert await api.ids(settings) == []


@pytest.mark.parametrize(
    ("broken_page", "settings", "then", "state"),
    [
        (2, ASKS, "", "FAILED"),
        (2, f"{ASKS}, on_error: drop", "", "COMPLETED"),
        (0, ASKS, ", {id: check, type: assert, that: id < 0}", "FAILED"),
    ],
)
async def test_a_failure_leaves_the_cursor(api, broken_page, settings, then, state):
    await api.ids()
    api.items |= {4: at(4), 5: at(5)}
    api.broken_page = broken_page
    await api.ids(settings, then)
    assert api.outcome.state == state
    api.broken_page = 0
    assert await api.ids() == [4, 5]


async def test_a_load_continues_after_a_failover(api):
    await api.ids()
    api.items |= {4: at(4), 5: at(5)}
    load, deaths = api.load(), iter([True, True])
    load.die_at(lambda _: bool(api.asked) and next(deaths, False))
    assert await api.finish(load) == [4, 5]
    assert not list(deaths)
    assert await api.ids() == []


@pytest.mark.parametrize(("order", "missed"), [("id", 1), ("at", 3)])
async def test_a_change_between_pages_loses_nothing(api, order, missed):
    now = dt.datetime.now(dt.UTC)
    soon, later = ((now + dt.timedelta(minutes=n)).isoformat() for n in (2, 4))
    api.items |= {4: at(4), 5: at(5)}
    api.order, api.changes_after_first_page = order, {1: soon, 4: later}
    await api.ids()
    is_delivered = {"id": missed, "at": api.items[missed], "name": ""} in api.outcome.values
    assert is_delivered == (order == "at")
    assert (missed in await api.ids()) != is_delivered


async def test_a_version_number_that_changes_between_pages_loses_nothing(api):
    api.items, api.changes_after_first_page = {1: 9, 2: 5, 3: 7}, {1: 10, 3: 20}
    settings = f"{ASKS}, method: POST"
    await api.ids(settings)
    assert (await api.ids(settings), api.asked[0]) == ([1], 8)


async def test_offsets_nulls_and_future_times(api):
    api.items = {1: "2020-03-01T09:00:00+08:00", 2: at(2), 3: None, 4: "2999-01-01T00:00:00Z"}
    await api.ids("cursor: at")
    api.items |= {5: at(2), 6: None, 7: at(1)}
    assert await api.ids("cursor: at") == [5, 6]


async def test_mistakes_are_reported(api):
    await api.ids("cursor: changed")
    assert (
        "no item has the field changed; choose one of the items' fields: id, at"
        in api.outcome.error
    )
    for expected in ([1, 2, 3], []):
        assert await api.ids("cursor: at, cursor_parameter: typo") == expected
    assert "check that it has the parameter typo" in api.warnings
    api.items[1] = "01.03.2020"
    await api.ids()
    assert "must hold numbers or ISO 8601 times" in api.outcome.error
    assert "requires `cursor`" in str(faults_of("{type: http.paginate, connection: d, since: 1}"))
