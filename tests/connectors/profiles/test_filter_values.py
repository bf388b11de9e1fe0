"""A list is sent as the profile declares, and an empty filter never widens a read."""

from urllib.parse import unquote

import pytest

from molecule.connector_base.http.empty_filters import side_parameters
from molecule.definition.imported import catalog
from molecule.expression.names import Names
from molecule.expression.template import compile_template
from molecule.model.errors import StepError
from molecule.sdk.testing.builders import installed_components
from tests.connectors.profiles.desk import DESK, ERP, build, run

STYLES = "{id: comma, state: brackets, team: pipe, tag: repeat}"
PROFILE = f"""{DESK.replace("by: link}", "by: link, filters: [id]}")}\
  lookup:
    effect: pure
    inputs: {{ids: {{required: true}}, owner: {{}}}}
    binding: {{path: /lookup, query: {{id: "${{ids}}", owner: "${{owner}}", f: [a, b]}}}}
overrides: {{defaults: {{filters: ['*'], list_styles: {STYLES}}}}}
"""
WORDPRESS = catalog.content("wordpress").decode()
NOTHING = {"tickets": [], "hits": [], "value": []}
EMPTY = [{}, *({"x": one} for one in (None, "", " ", [], [None], {}))]


async def sent(step, document=None, profile=PROFILE, response=NOTHING):
    outcome, requests = await run(f"type: app.{step}", response, document=document, profile=profile)
    assert outcome.state == "COMPLETED", outcome.error
    return unquote(requests[0][1])


async def refusal(step, document, profile=PROFILE):
    outcome, requests = await run(f"type: app.{step}", document=document, profile=profile)
    assert not requests
    return outcome.error


def findings(step, profile=PROFILE):
    return str(build(f"steps: [{{id: it, connection: app, type: app.{step}}}]", profile).findings)


@pytest.mark.parametrize(
    ("name", "query"),
    [
        ("id", "state=all&id=1,5"),
        ("team", "state=all&team=1|5"),
        ("tag", "state=all&tag=1&tag=5"),
        ("state", "state[]=1&state[]=5"),
    ],
)
@pytest.mark.parametrize("value", ["[1, 5]", "'${x}'", "[1, '${x[1]}']"])
async def test_a_list_is_sent_in_its_style(name, value, query):
    step = f"tickets.list, query: {{{name}: {value}}}"
    assert await sent(step, {"x": [1, 5]}) == f"/tickets?{query}"


async def test_a_style_for_all_parameters_can_have_exceptions():
    profile = PROFILE.replace(STYLES, "{'*': comma, owner: none}")
    assert (await sent("tickets.list, query: {a: [1, 5]}", {}, profile)).endswith("a=1,5")
    assert "declares no list" in findings("tickets.list, query: {owner: [1]}", profile)


async def test_a_list_without_a_style_is_refused():
    assert "`list_styles`" in findings("tickets.list, query: {owner: [1, 5]}")
    assert "query.a[b]: the profile" in findings("tickets.list, query: {a: {b: ['${x}']}}")
    assert "`list_styles`" in await refusal("tickets.list, query: {owner: '${x}'}", {"x": [1]})
    assert "`list_styles`" in await refusal("tickets.list, query: '${$}'", {"owner": [1, 5]})


@pytest.mark.parametrize(
    ("items", "problem"), [([1, None], "each item"), ([[1]], "each item"), (["a,b"], "contains")]
)
async def test_an_item_must_be_one_value(items, problem):
    assert problem in await refusal("tickets.list, query: {id: '${x}'}", {"x": items})


async def test_an_input_puts_a_list_into_the_query_of_an_operation():
    assert await sent("lookup, ids: [1, 5]") == "/lookup?id=1,5&f=a&f=b"
    assert "query.owner: the profile" in await refusal("lookup, ids: 1, owner: [1, 5]", {})


async def test_find_refuses_a_list():
    assert "one value" in await refusal("tickets.find, value: [a, b]", {})
    assert "one value" in await refusal("posts.find, match: {slug: [a, b]}", {}, WORDPRESS)
    assert "one value" in await refusal("items.find, match: {Name: [a, b]}", {}, ERP)


@pytest.mark.parametrize("document", EMPTY)
@pytest.mark.parametrize(
    ("step", "profile", "name", "without"),
    [
        ("tickets.list, query: {id: '${x}'}", PROFILE, "id", "/tickets?state=all"),
        ("tickets.list, query: {state: '~${x}'}", PROFILE, "state", "/tickets?state=all"),
        ("tickets.list, query: {at: {a: 1, b: '${x}'}}", PROFILE, "at", "state=all&at[a]=1"),
        ("tickets.find, value: a, query: {id: '${x}'}", PROFILE, "id", "/tickets?code=a"),
        ("search, text: a, query: {id: '${x}'}", PROFILE, "id", "/search"),
        ("lookup, ids: 1, owner: '${x}'", PROFILE, "owner", "/lookup?id=1&f=a&f=b"),
        ("items.list, filter: 'contains(Name, ${x})'", ERP, "filter", "/Items"),
        ("items.list, options: {$search: '${x}'}", ERP, "$search", "/Items"),
    ],
    ids=["list", "part", "member", "find", "paged", "input", "odata", "options"],
)
async def test_an_empty_filter_fails_unless_it_is_optional(step, profile, name, without, document):
    error = await refusal(step, document, profile)
    assert "`when`" in error
    assert f"`optional_filters: [{name}]`" in error
    path = await sent(f"{step}, optional_filters: [{name}]", document, profile)
    assert path.removesuffix("?$count=true").endswith(without)


async def test_an_optional_parameter_takes_its_default():
    step = "pages.list, space: s, language: '${x}'"
    assert "optional_filters: [language]" in await refusal(step, {"x": None})
    path = await sent(f"{step}, optional_filters: [language]", {"x": None}, response=[])
    assert path == "/spaces/s/pages?language=en"


@pytest.mark.parametrize("document", EMPTY[1:])
@pytest.mark.parametrize(
    ("step", "profile"),
    [
        ("tickets.find, value: '${x}'", PROFILE),
        ("posts.find, match: {slug: '${x}'}", WORDPRESS),
        ("notes.list, parent: '${x}'", PROFILE),
        ("search, text: '${x}'", PROFILE),
        ("items.find, match: {Name: '${x}'}", ERP),
        ("named, name: '${x}'", ERP),
    ],
    ids=["value", "match", "parent", "input", "odata-match", "odata-input"],
)
async def test_a_required_value_is_never_empty(step, profile, document):
    error = await refusal(step, document, profile)
    assert "`when`" in error
    assert "optional_filters" not in error


@pytest.mark.parametrize("document", EMPTY)
@pytest.mark.parametrize(("record", "profile"), [("tickets", PROFILE), ("items", ERP)], ids="ho")
@pytest.mark.parametrize("step", ["list, since: '${x}'", "get, record_id: '${x}'"])
async def test_a_time_or_an_id_is_never_empty(record, profile, step, document):
    assert await refusal(f"{record}.{step}", document, profile)


@pytest.mark.parametrize(("value", "text"), [(0, "0"), (False, "false")])
async def test_zero_and_false_are_values(value, text):
    step = "tickets.list, query: {id: '${x}'}, optional_filters: [id]"
    assert await sent(step, {"x": value}) == f"/tickets?state=all&id={text}"


async def test_a_filter_that_is_only_partly_empty_is_not_left_out():
    step = "items.list, filter: 'A eq ${a} and B eq ${b}', optional_filters: [filter]"
    assert "must not be null" in await refusal(step, {"a": 1, "b": None}, ERP)


async def test_a_computed_query_is_checked():
    step = "tickets.list, query: '${q}'"
    assert "query.id: must not be null" in await refusal(step, {"q": {"id": None}})
    assert "query: must not be null" in await refusal(step, {"q": {}})
    assert await sent(f"{step}, optional_filters: [query]", {"q": {}}) == "/tickets?state=all"


def test_lint_refuses_mistakes():
    assert "query.id: is empty" in findings("tickets.list, query: {id: []}")
    assert "di is not a filter" in findings("tickets.list, query: {id: 1}, optional_filters: [di]")
    assert "text is not a filter" in findings("search, text: a, optional_filters: [text]")
    wrong = PROFILE.replace("id: comma", "id: commas")
    assert "list_styles.id: must be one of" in findings("tickets.list", wrong)


def test_a_computed_parameter_of_a_side_is_never_empty():
    def evaluated(params):
        template = compile_template(params, installed_components().expressions, field="params")
        return side_parameters(template, Names(now_ms=0))

    assert evaluated({"domain": [], "team": "${'a'}"}) == {"domain": [], "team": "a"}
    with pytest.raises(StepError, match=r"params\.team: must not be null or empty"):
        evaluated({"team": "${''}"})


async def test_an_entry_of_a_computed_query_cannot_vanish():
    step = """tickets.list, query: '${{"id": id, "team": team}}'"""
    assert "query.team: must not be null or empty" in await refusal(step, {"id": 1})
    assert (await sent(f"{step}, optional_filters: [team]", {"id": 1})).endswith("state=all&id=1")
