"""A paged list is complete, or its step fails."""

import asyncio
import json
import random
import re
from contextlib import nullcontext

import pytest
import yaml

from molecule.component.http.paging import perform_all
from molecule.model.errors import StepError
from molecule.sdk import testing
from tests.fakes.scripted_http import run, serving

CURSOR = {"by": "cursor", "next": "paging.next_cursor", "parameter": "offset"}
TYPO = CURSOR | {"next": "paging.next"}


def rows(count, start=0):
    return [{"id": number} for number in range(start, start + count)]


@pytest.fixture
async def api():
    """Serves 50 rows, ten to a page, and removes the `hidden` ones after paging."""
    async with serving() as server:
        server.rows, server.hidden, server.cap, server.before = rows(50), set(), 1_000, {}
        server.fields = {"has_more", "total", "paging"}

        def page_for(query):
            server.before.get(len(server.requests), lambda: None)()
            start = int(query.get("offset", 10 * (int(query.get("page", 1)) - 1)))
            has_more = start + 10 < len(server.rows)
            window = server.rows[start : start + 10] if start < server.cap else []
            around = {
                "has_more": has_more,
                "total": len(server.rows) - len(server.hidden),
                "paging": {"next_cursor": start + 10 if has_more else None},
            }
            items = [one for one in window if one["id"] not in server.hidden]
            return {"items": items, **{name: around[name] for name in server.fields}}

        server.answer = lambda request, _body: page_for(request.query)
        server.client = await server.connect()
        yield server


async def read(api, **fields):
    reply = await run(api.client, "http.paginate", **{"path": "/", "items": "items"} | fields)
    return list(reply.values)


@pytest.mark.parametrize("style", [{"by": "page"}, {"by": "offset"}, CURSOR])
@pytest.mark.parametrize("declared", [{}, {"more": "has_more"}, {"total": "total"}])
async def test_filtered_pages_give_each_item_once(api, style, declared):
    generator = random.Random(7)
    gaps = [set(range(10, 20)), set(range(10)), set(range(10, 40)), {3}, {13, 45}]
    for api.hidden in gaps + [set(generator.sample(range(10, 50), 12)) for _ in range(10)]:
        visible = [one for one in api.rows if one["id"] not in api.hidden]
        assert await read(api, **style, **declared) == visible, api.hidden


@pytest.mark.parametrize(
    ("fields", "problem"),
    [
        (TYPO | {"more": "has_more"}, "after 10 items .* page 1 names no next page; check `next`"),
        (TYPO | {"total": "total"}, "further pages after 10 items"),
        ({"by": "page", "more": "$count(items) = 100"}, "only 10 of 50 items"),
        ({"more": "has_more"}, "no `Link` header"),
        ({"by": "page", "first": 2, "total": "total"}, "only 40 of 50"),
        ({"by": "page", "parameter": "p"}, "pages repeat"),
        (CURSOR | {"parameter": "after"}, "pages repeat"),
        ({"by": "page", "total": "count"}, "total: must return a whole number"),
    ],
)
async def test_a_wrong_setting_fails(api, fields, problem):
    with pytest.raises(StepError, match=problem):
        await read(api, **fields)


@pytest.mark.parametrize("by", ["page", "offset"])
async def test_a_server_that_stops_serving_is_noticed(api, by):
    api.cap = 30
    with pytest.raises(StepError, match=r"only 3[07] of 50"):
        await read(api, by=by, total="total")
    with pytest.raises(StepError, match=r"only 3[07] of 50"):
        await read(api, by=by, more="has_more")
    api.rows = rows(5_000)
    with pytest.raises(StepError, match=r"after 3[07] items .* is empty"):
        await read(api, by=by, more="has_more")


@pytest.mark.parametrize("fields", [{}, TYPO])
@pytest.mark.parametrize("evidence", ["has_more", "total", "paging"])
async def test_undeclared_evidence_fails(api, fields, evidence):
    api.fields = {evidence}
    with pytest.raises(StepError, match=r"further pages|only 10 of 50"):
        await read(api, **fields)


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"more": "false"}, rows(10)),
        ({"by": "page", "more": "items[-1].id < 15", "total": "false"}, rows(20)),
        ({"by": "page", "first": 4}, rows(20, 30)),
        ({"by": "offset", "first": 30, "total": "total"}, rows(20, 30)),
        (CURSOR | {"more": "true"}, rows(50)),
        ({"by": "page", "more": "true"}, rows(50)),
    ],
)
async def test_a_limit_of_the_author_applies(api, fields, expected):
    assert await read(api, **fields) == expected


async def test_without_by_the_first_page_must_show_that_it_is_the_last(api):
    api.fields = set()
    with pytest.raises(StepError, match="`by` is not set"):
        await read(api)
    assert await read(api, by="link") == await read(api, more="false") == rows(10)
    api.rows = rows(7)
    for api.fields in ({"has_more"}, {"total"}, {"paging"}):
        assert await read(api) == rows(7)


async def test_a_moving_total_is_no_error(api):
    api.before = {2: lambda: api.rows.insert(0, {"id": -1})}
    assert await read(api, by="offset", total="total") == rows(50)
    api.rows, api.before = rows(50), {len(api.requests) + 2: lambda: api.rows.pop(0)}
    assert await read(api, by="offset", total="total") == rows(50)


async def test_equal_records_are_kept(api):
    api.rows = [*rows(10), *rows(10, 9)]
    assert await read(api, by="offset", total="false") == api.rows
    api.rows = [{"id": 1}] * 30
    assert await read(api, by="offset") == api.rows
    api.fields = set()
    assert await read(api, by="offset", first=0) == api.rows


@pytest.mark.parametrize("header", [{"X-WP-Total": "3"}, {"X-WP-TotalPages": "2"}])
async def test_a_refusal_after_the_announced_end_ends_the_list(api, header):
    api.respond(rows(2), **header)
    api.respond(rows(1, 2), **header)
    api.respond({"code": "rest_post_invalid_page_number"}, 400)
    assert await read(api, by="page", items="$") == rows(3)
    api.respond(rows(2), **header)
    api.respond({}, 400)
    with pytest.raises(StepError, match="400"):
        await read(api, by="page", items="$")


AFTER_THE_LAST_ID = """
- id: read
  type: http.paginate
  connection: netsuite
  method: POST
  path: /query/v1/suiteql
  headers: {Prefer: transient}
  query: {limit: 1000}
  body: {q: "SELECT id, companyname FROM customer ORDER BY id"}
  by: cursor
  parameter: q
  next: >-
    "SELECT id, companyname FROM customer WHERE id > " & $number(items[-1].id) & " ORDER BY id"
  items: items
  more: hasMore
  pages_max: 10000
- {id: save, type: sql.upsert, match: [id], values: {id: id, name: "companyname ?? null"}}
"""


async def test_a_query_for_each_page_passes_the_limit_of_one_query(api):
    fields, save = yaml.safe_load(AFTER_THE_LAST_ID)
    customers = [{"id": str(number)} for number in range(1, 26)]

    def answer(_request, body):
        after = re.search(r"id > (\d+)", json.loads(body)["q"])
        found = customers[int(after[1]) if after else 0 :][:10]
        return {"items": found[:4], "hasMore": len(found) > 4, "totalResults": len(found)}

    api.answer = answer
    own = {name: fields[name] for name in fields.keys() - {"id", "type", "connection"}}
    assert await read(api, **own) == customers
    columns = json.dumps({"type": "map", "to": save["values"]})
    assert testing.run_step(columns, customers[0]) == [{"id": "1", "name": None}]


async def test_a_checkpoint_resumes_with_fields_that_are_no_longer_read(api):
    step = testing.make_step(
        "{type: http.paginate, connection: api, by: page, path: /, items: items}"
    ).component
    request = step.prepare(testing.make_document({}), testing.make_context())
    request = (await step.perform(api.client, request, testing.make_call())).next_request
    request.body["progress"] |= {"may_be_limited": False, "has_equal_neighbors": False}
    assert list((await step.perform(api.client, request, testing.make_call())).values) == rows(
        10, 10
    )


@pytest.mark.parametrize(
    ("around", "problem"),
    [
        ({"recordsTotal": "25"}, "only 10 of 25"),
        ({"recordsTotal": 90, "recordsFiltered": 25}, "only 10 of 25"),
        ({"hits": {"total": {"value": 25, "relation": "eq"}}}, "only 10 of 25"),
        ({"meta": {"total-entries": 25}}, "only 10 of 25"),
        ({"incomplete_results": True}, "left items out .*`incomplete_results` is true"),
        ({"timed_out": True}, "left items out"),
        ({"page": 2}, "`page` is 2.*`first: 0`"),
        ({"meta": {"first_page": 0}}, "`first: 0`"),
    ],
)
async def test_a_sign_of_missing_items_fails(api, around, problem):
    api.answer = lambda request, _: {"items": rows(10 * (request.query["page"] == "1")), **around}
    with pytest.raises(StepError, match=problem):
        await read(api, by="page")
    assert await read(api, by="page", first=1, total="false") == rows(10)


async def test_a_total_before_the_filter_is_no_sign(api):
    api.respond({"items": rows(3), "recordsTotal": 90, "recordsFiltered": 3, "timed_out": False})
    assert await read(api) == rows(3)


@pytest.mark.parametrize("around", [{"continuation": "abc"}, {"IsTruncated": True}])
async def test_an_unused_continuation_fails(api, around):
    api.respond({"items": rows(10), **around})
    with pytest.raises(StepError, match="names no next page"):
        await read(api, **TYPO)


async def test_a_404_ends_the_list_after_a_short_page_or_if_it_is_declared(api):
    async def read_pages(*sizes, **fields):
        for number, size in enumerate(sizes):
            api.respond({"items": rows(size, 10 * number)})
        api.respond({"detail": "Invalid page."}, 404)
        return await read(api, by="page", **fields)

    assert await read_pages(10, 5) == rows(15)
    assert await read_pages(10, 10, end_status=404) == rows(20)
    with pytest.raises(StepError) as raised:
        await read_pages(10, 10)
    assert "`end_status: 404`" in raised.value.message
    with pytest.raises(StepError, match="404"):
        await read_pages(end_status=404)


async def test_json_is_read_whatever_its_content_type(api):
    api.respond({"items": rows(3), "has_more": False}, kind="text/plain")
    assert await read(api) == rows(3)


@pytest.mark.parametrize("count", [0, 7, 25])
@pytest.mark.parametrize("end", [0, "0", -1])
async def test_a_cursor_that_leads_to_the_start_ends_the_list(api, count, end):
    def answer(request, _body):
        at = max(int(request.query.get("page", 0)), 0)
        return {"items": rows(count)[at : at + 10], "next": at + 10 if at + 10 < count else end}

    api.answer = answer
    assert await read(api, by="cursor", next="next") == rows(count)


async def test_a_cursor_of_zero_can_lead_to_further_items(api):
    api.respond({"items": rows(3, -2), "next": 0})
    api.respond({"items": rows(3, 1), "next": None})
    assert await read(api, by="cursor", next="next") == rows(6, -2)


@pytest.mark.parametrize("cursor", ["same", 0])
async def test_an_empty_page_ends_a_list_with_a_constant_cursor(api, cursor):
    for items in (rows(10), rows(5, 10), []):
        api.respond({"items": items, "next": cursor})
    assert await read(api, by="cursor", next="next") == rows(15)


async def test_items_that_are_keyed_by_id_name_their_expression(api):
    def answer(request, _body):
        return {"items": {str(one["id"]): one for one in rows(3) if request.query["page"] == "1"}}

    api.answer = answer
    with pytest.raises(StepError, match=re.escape("`items: $list(items.*)`")):
        await read(api, by="page")
    assert await read(api, by="page", items="$list(items.*)") == rows(3)


@pytest.mark.parametrize(("status", "fails"), [(400, False), (500, False), (503, True)])
async def test_a_refused_probe_confirms_the_list_but_an_outage_does_not(api, status, fails):
    step = testing.make_step(
        "{type: http.paginate, connection: api, by: page, path: /, items: items}"
    ).component
    step.require_whole_list()
    api.respond({"items": rows(3), "has_more": False})
    api.respond({"items": [], "has_more": False})
    api.respond({}, status)
    request = step.prepare(testing.make_document({}), testing.make_context())
    reading = perform_all(step, api.client, request, testing.make_call(), asyncio.sleep)
    with pytest.raises(StepError, match="503") if fails else nullcontext():
        assert list((await reading).values) == rows(3)
    assert [one.query["page"] for one in api.requests] == ["1", "2", "0"]


@pytest.mark.parametrize("first", [0, 1])
@pytest.mark.parametrize("has_total", [False, True])
@pytest.mark.parametrize(
    "items", [rows(25), rows(10), rows(2), list(range(25)), [*range(10), *range(9, 21)]]
)
async def test_offsets_may_count_from_one(api, first, has_total, items):
    def answer(request, _body):
        start = max(int(request.query["offset"]) - first, 0)
        return {"items": items[start : start + 10]} | ({"total": len(items)} if has_total else {})

    api.answer = answer
    assert await read(api, by="offset") == items


async def test_a_single_item_cannot_show_how_offsets_count(api):
    api.answer = lambda request, _body: {"items": rows(int(int(request.query["offset"]) < 2))}
    with pytest.raises(StepError, match="set `first: 1` if the API counts from 1"):
        await read(api, by="offset")
    assert await read(api, by="offset", first=1) == rows(1)
    assert await read(api, by="offset", total="1") == rows(1)
