"""A paged operation of a profile is checked like the list of a record type."""

import pytest

from tests.connectors.profiles import desk
from tests.connectors.profiles.desk import DESK, run

SEARCH = "type: app.search, text: hi"


def with_binding(settings, profile=DESK):
    return profile.replace("items: hits, by: link", f"items: hits, {settings}")


def findings(step, profile):
    return str(desk.build(f"steps:\n  - {{id: it, connection: app, {step}}}\n", profile).findings)


@pytest.mark.parametrize(
    ("sign", "problem"),
    [({"total_count": 3}, "only 2 of 3 items"), ({"has_more": True}, "further pages after")],
)
async def test_an_incomplete_list_fails(sign, problem):
    outcome, _ = await run(SEARCH, {"hits": [{"n": 1}, {"n": 2}], **sign})
    assert outcome.state == "FAILED"
    assert problem in outcome.error


@pytest.mark.parametrize(("settings", "total"), [("by: link", 2), ("by: link, total: false", 3)])
async def test_a_total_that_is_reached_or_ignored_gives_the_items(settings, total):
    page = {"hits": [{"n": 1}, {"n": 2}], "total_count": total}
    outcome, _ = await run(SEARCH, page, profile=with_binding(settings))
    assert (outcome.state, outcome.values) == ("COMPLETED", page["hits"])


async def test_an_item_with_a_repeated_id_is_left_out():
    first, second = [{"n": 1}, {"n": 2}], [{"n": 3}, {"n": 3}, {"n": 4}]
    pages = ({"hits": one} for one in (first, second, [], first, second))
    outcome, _ = await run(SEARCH, *pages, profile=with_binding("by: page, id: n"))
    assert outcome.values == [{"n": n} for n in (1, 2, 3, 4)]


@pytest.mark.parametrize(
    "profile",
    [
        DESK.replace("defaults: {", "defaults: {filters: [team], "),
        with_binding(
            "by: link, filters: [team]", DESK.replace("defaults: {", "defaults: {filters: [taem], ")
        ),
    ],
    ids=["defaults", "binding"],
)
async def test_a_query_may_have_only_the_declared_filters(profile):
    problem = "query.taem: the profile has no such filter"
    assert problem in findings(f"{SEARCH}, query: {{taem: 7}}", profile)
    step = f"{SEARCH}, query: '${{$}}'"
    outcome, requests = await run(step, document={"taem": 7}, profile=profile)
    assert (problem in outcome.error, requests) == (True, [])
    outcome, requests = await run(step, {"hits": [{"n": 1}]}, document={"team": 7}, profile=profile)
    assert (outcome.values, requests) == ([{"n": 1}], [("POST", "/search?team=7", {"q": "hi"})])


def test_an_operation_may_not_skip_its_first_pages():
    problem = "first: the operation would skip the first records"
    assert problem in findings(SEARCH, with_binding("by: page, first: 2"))
