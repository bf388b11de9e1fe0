"""A profile's OData list with a `cursor` outputs the changes since the last execution."""

from urllib.parse import parse_qs, urlsplit

import pytest

from molecule.definition.analysis import step_roles
from tests.connectors.profiles import desk
from tests.connectors.profiles.desk import ERP

LIST = "type: app.items.list, cursor: Modified"


def item(number, hour):
    return {"id": number, "Modified": f"2020-03-01T{hour:02}:00:00Z"}


TEN = [item(number, 3) for number in range(10)]


class Runs:
    """Runs a step repeatedly with one saved cursor."""

    def __init__(self, server):
        self.server, self.store, self.baselines = server, {}, {}

    async def __call__(self, *responses, step=LIST, document=None):
        self.server.responses, self.server.requests = list(responses), []
        load = desk.load(self.server, step, document, ERP)
        load.node.store, load.node.baselines = self.store, self.baselines
        self.outcome = await load.outcome()
        queries = [parse_qs(urlsplit(path).query) for _, path, _ in self.server.requests]
        (self.filter,) = queries[0].get("$filter", [None]) if queries else [None]
        return [one["id"] for one in self.outcome.values if "id" in one]


@pytest.fixture
async def run():
    async with desk.serving() as server:
        yield Runs(server)


async def test_the_next_execution_asks_for_the_changes_after_all_pages(run):
    first = {"value": [item(1, 3)], "@odata.nextLink": "Items?$skiptoken=k1"}
    assert await run(first, {"value": [item(2, 5), item(3, 1)]}) == [1, 2, 3]
    assert run.filter is None

    # This service ignores the filter.
    assert await run({"value": [item(1, 3), item(2, 5), item(3, 6)]}) == [3]
    assert run.filter == "Modified ge 2020-03-01T04:59:59Z"

    assert await run({"value": []}) == []
    await run({"value": []}, step=f"{LIST}, lookback: 1h")
    assert run.filter == "Modified ge 2020-03-01T04:59:59Z"


async def test_a_failed_page_keeps_the_cursor(run):
    await run({"value": [item(1, 3)]})
    await run({"value": [item(2, 5)], "@odata.nextLink": "Items?$skiptoken=k1"}, (400, {}))
    assert run.outcome.state == "FAILED"
    await run({"value": []})
    assert run.filter == "Modified ge 2020-03-01T02:59:59Z"


async def test_each_filter_has_its_own_cursor(run):
    step = f"{LIST}, filter: 'Name eq ${{n}} or Name eq null'"
    await run({"value": [item(1, 3)]}, step=step, document={"n": "a"})
    await run({"value": []}, step=step, document={"n": "b"})
    assert run.filter == "Name eq 'b' or Name eq null"
    await run({"value": []}, step=step, document={"n": "a"})
    assert run.filter == "(Name eq 'a' or Name eq null) and Modified ge 2020-03-01T02:59:59Z"


@pytest.mark.parametrize(
    ("since", "literal"),
    [
        ("'2020-03-01T11:00:00+01:00'", "2020-03-01T09:59:59Z"),
        ("'2020-03-02'", "2020-03-01"),
        (8, 7),
    ],
)
async def test_another_property_starts_at_since_and_may_be_null(run, since, literal):
    step = f"type: app.items.list, cursor: Edited, since: {since}"
    assert await run({"value": [{"id": 1, "Edited": None}]}, step=step) == [1]
    assert run.filter == f"(Edited ge {literal} or Edited eq null)"


@pytest.mark.parametrize(
    ("more", "page", "message"),
    [
        ("select: [id]", {"value": [{"id": 1}]}, "no item has the field Modified"),
        ("options: {$skip: 5}", {"value": []}, "options.$skip: cannot be used with `cursor`"),
        ("options: {$count: true}", {"value": TEN, "@odata.count": 30}, "incomplete"),
    ],
)
async def test_a_list_that_would_lose_changes_fails(run, more, page, message):
    await run(page, step=f"{LIST}, {more}")
    assert (run.outcome.state, run.baselines) == ("FAILED", {})
    assert message in run.outcome.error


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ("cursor: Modified, top: 5", "top: cannot be used with `cursor`"),
        ("cursor: Modified, since: '${at}'", "must be a literal"),
        ("cursor: a eq b", "cursor: must be a name"),
        ("lookback: 1h", "requires `cursor`"),
    ],
)
def test_lint_reports(settings, message):
    built = desk.build(
        f"steps: [{{id: it, type: app.items.list, connection: app, {settings}}}]", ERP
    )
    assert message in str(built.findings[0])


def test_the_analysis_knows_that_the_step_saves_its_progress():
    built = desk.build(f"steps: [{{id: it, connection: app, {LIST}}}]", ERP)
    assert step_roles.saves_progress(desk.opened(built).steps[0])
