"""Each record that stays in a changing list is output once, by every reader that counts pages."""

import asyncio
import random
from collections import Counter
from functools import cache
from types import SimpleNamespace
from urllib.parse import parse_qsl

import orjson
import pytest

from molecule.connector_base.http.lists.changing import positions
from molecule.model.codec import payload
from molecule.model.errors import StepError
from molecule.sdk import testing

SIZE = 10
STYLES = {
    "offset": "by: offset",
    "page": "by: page",
    "sized page": "by: page, query: {per_page: 10}",
    "offset link": "by: next, next: by_offset",
    "page link": "by: next, next: by_page",
    "sized page link": "by: next, next: by_page, query: {per_page: 10}",
    "offset cursor": "by: cursor, parameter: offset, next: offset",
    "odata": "",
}
OVERLAPPING = [name for name in STYLES if name not in ("page", "page link")]
EACH_STYLE = pytest.mark.parametrize("style", STYLES)


@cache
def step_of(text):
    return testing.make_step(text).component


@pytest.fixture(autouse=True)
def without_threads(monkeypatch):
    async def inline(function, *arguments, **options):
        return function(*arguments, **options)

    monkeypatch.setattr(asyncio, "to_thread", inline)


class Api:
    """A client that serves `rows` by position, and calls `before` with each request's number."""

    base_url, version, response_bytes_max = "http://api.test", 4, 1 << 20

    def __init__(self, count, *, has_total=False):
        self.rows = [{"id": 100 * n} for n in range(count)]
        self.has_total, self.requests, self.before = has_total, [], lambda _: None
        self.takes_size, self.shown = True, lambda row: row

    def page(self, path):
        self.before(len(self.requests))
        self.requests.append(query := dict(parse_qsl(path.partition("?")[2])))
        size = int(query.get("per_page", SIZE)) if self.takes_size else SIZE
        number = int(query.get("page", 1))
        start = int(query.get("offset", query.get("$skip", size * (number - 1))))
        body = {"value": list(filter(None, map(self.shown, self.rows[start : start + size])))}
        sized = f"&per_page={query['per_page']}" if "per_page" in query else ""
        links = {
            "offset": start + size,
            "by_offset": f"/rows?offset={start + size}",
            "by_page": f"/rows?page={number + 1}{sized}",
            "@odata.nextLink": f"rows?$skip={start + size}",
        }
        if self.link:
            body[self.link] = links[self.link] if start + size < len(self.rows) else None
        return body | ({"@odata.count": len(self.rows)} if self.has_total else {})

    async def send(self, request, _call):
        return 200, {"content-type": "application/json"}, orjson.dumps(self.page(request["path"]))

    async def read(self, path, _call, _headers):
        return self.page(path), {}

    def redact_token(self, content):
        return content

    def __getattr__(self, name):
        return None

    async def output(self, style, settings=""):
        """Read the list, and pass each request through the form that a checkpoint stores."""
        self.link = STYLES[style].partition("next: ")[2].partition(",")[0]
        step = f"type: http.paginate, path: /rows, items: value, {STYLES[style]}"
        if style == "odata":
            step, self.link = "type: odata.query, entity_set: rows", "@odata.nextLink"
        step = step_of(f"{{connection: api, {step}{settings}}}")
        request = step.prepare(testing.make_document({}), testing.make_context())
        rows, call = [], testing.make_call()
        while request is not None:
            body = payload.decode_value(payload.encode_value(request.body))
            reply = await step.perform(self, SimpleNamespace(target="", body=body), call)
            rows, request = [*rows, *reply.values], reply.next_request
        return rows

    def keep_changing(self, chance, *, probability):
        """Remove and add records anywhere, often as many of each."""

        def change(_):
            if chance.random() < probability:
                removed = chance.choice((0, 1, 1, 2, 12))
                for _ in range(min(removed, len(self.rows))):
                    self.rows.pop(chance.randrange(len(self.rows)))
                for _ in range(chance.choice((removed, removed, 0, 1, 3))):
                    row = {"id": 100 * chance.randrange(10**9) + 1}
                    self.rows.insert(chance.randint(0, len(self.rows)), row)

        self.before = change


async def random_runs(style, seeds):
    """Check each run that completes, and return the number of those that fail."""
    failures = 0
    for seed in seeds:
        chance = random.Random(seed)
        api = Api(chance.randrange(11, 60), has_total=seed % 2)
        first = {one["id"] for one in api.rows}
        api.keep_changing(chance, probability=chance.choice((0.2, 0.5, 1)))
        try:
            counts = Counter(one["id"] for one in await api.output(style))
        except StepError as error:
            assert error.error_code == "incomplete_list", seed  # noqa: PT017
            failures += 1
            continue
        lasting = first.intersection(one["id"] for one in api.rows)
        assert {counts[one] for one in lasting} <= {1}, seed
    return failures


@EACH_STYLE
async def test_a_list_that_loses_and_gains_records(style):
    assert await random_runs(style, range(8)) <= 2


@pytest.mark.slow
@EACH_STYLE
async def test_many_lists_that_lose_and_gain_records(style):
    assert await random_runs(style, range(8, 158)) <= 8


@EACH_STYLE
async def test_a_removal_that_an_insertion_takes_back_hides_nothing(style):
    api = Api(25)
    lasting = api.rows[1:]

    def change(number):
        if number == 1:
            api.rows = [*api.rows[1:], {"id": 1}]
        if number == 2:
            api.rows = [{"id": 2}, *api.rows[:-1]]

    api.before = change
    rows = await api.output(style)
    assert [rows.count(one) for one in lasting] == [1] * 24


@pytest.mark.parametrize("style", OVERLAPPING)
async def test_overlaps_cost_few_requests_and_no_page_of_the_limit(style):
    api = Api(95)
    assert await api.output(style, ", pages_max: 11") == api.rows
    assert len(api.requests) <= (16 if "sized" in style else 12)


@pytest.mark.parametrize(("step", "requests"), [(100, 7), (1, 5)])
async def test_pages_without_a_size_are_read_twice_unless_their_ids_have_no_gap(step, requests):
    api = Api(0)
    api.rows = [{"id": step * n} for n in range(35)]
    assert await api.output("page") == api.rows
    assert len(api.requests) == requests + (step > 1)


@pytest.mark.parametrize("style", ["sized page", "sized page link"])
@pytest.mark.parametrize("count", [10, 15, 35, 40])
async def test_a_server_may_ignore_the_page_size(style, count):
    api = Api(count)
    api.takes_size = False
    assert await api.output(style) == api.rows


@EACH_STYLE
@pytest.mark.parametrize("hidden", [{9}, {3, 18, 19}, {17, 18}, set(range(21, 29))])
async def test_a_server_may_hide_records_after_it_has_paged(style, hidden):
    api = Api(45)
    api.shown = lambda row: None if row["id"] // 100 in hidden else row
    assert await api.output(style) == list(filter(api.shown, api.rows))


@EACH_STYLE
async def test_a_field_may_differ_in_each_response(style):
    api = Api(35)
    api.shown = lambda row: {"url": f"{row['id']}/{len(api.requests)}", "code": f"c{row['id']}"}
    assert [one["code"] for one in await api.output(style)] == [f"c{x['id']}" for x in api.rows]


@EACH_STYLE
async def test_equal_records_on_both_sides_of_a_boundary_are_kept(style):
    api = Api(25)
    api.rows[10] = api.rows[9]
    assert sorted(one["id"] for one in await api.output(style)) == [x["id"] for x in api.rows]


async def test_a_list_that_never_holds_still_fails():
    api = Api(30)

    def renew(number):
        api.rows = [{"id": 1000 * number + 3 * n} for n in range(30)]

    api.before = renew
    with pytest.raises(StepError, match="changed during each of 8 reads"):
        await api.output("page")


@pytest.mark.parametrize(
    ("first", "link", "numbering"),
    [
        ("/r", "/r?page=2&per_page=10", ("?page", 1, True)),
        ("/r?page=0", "/r?page=1", ("?page", 0, True)),
        ("/r", "/r?startIndex=11", ("?startIndex", 1, False)),
        ("/r?$skip=30", "/r?%24skip=40", ("?$skip", 30, False)),
        ("/r", "/r?$skiptoken=10", ("?$skiptoken", 0, False)),
        ("/r", "/r?offset=10&scroll_id=abc", None),
        ("/r?$top=50", "/r?$top=40&$skip=10", None),
        ("/r", "/r?starting_after=731", None),
    ],
)
def test_a_link_counts_only_if_its_number_fits_the_first_page(first, link, numbering):
    assert positions.numbering_of({"path": first}, {"path": link}, SIZE) == numbering
