"""An override of `filters` adds to the profile's names."""

import pytest

from molecule.definition.imported import catalog
from tests.connectors.profiles.desk import build, run

REDMINE = catalog.content("redmine").decode()
NO_ENTRIES = {"time_entries": [], "total_count": 0}


async def test_redmine_gets_a_range_of_days():
    step = "type: app.time_entries.list, query: {from: '2026-03-01', to: '2026-03-31'}"
    _, requests = await run(step, NO_ENTRIES, profile=REDMINE)
    assert "from=2026-03-01&to=2026-03-31" in requests[0][1]


@pytest.mark.parametrize(
    "override", ["records: {time_entries: {filters: [cf_1]}}", "defaults: {filters: [cf_1]}"]
)
async def test_shipped_and_added_filters_are_sent(override):
    profile = f"{REDMINE}overrides: {{{override}}}\n"
    step = "type: app.time_entries.list, query: {issue_id: 7, cf_1: a}"
    _, requests = await run(step, NO_ENTRIES, profile=profile)
    assert "issue_id=7&cf_1=a" in requests[0][1]
    other = f"steps: [{{id: it, connection: app, {step.replace('cf_1', 'cf_2')}}}]"
    assert "query.cf_2: the profile has no such filter" in str(build(other, profile).findings[0])
