"""The actions of a deployed sync, judged by what its tables hold."""

import pytest

from molecule.config import Limits
from molecule.model.sync.commands import SURVEY_KEY
from molecule.node.queries.sync_links import link_reader
from molecule.rehearsal import suite
from molecule.worker.attempts.sync import write_reports
from tests.fakes.node_side import OwnerDied
from tests.fakes.working_node import REGISTRY

pytestmark = pytest.mark.slow


async def status(sync):
    return await link_reader(lambda: sync.node.node.state, "dev", "job").status("things")


async def test_a_poll_matches_creates_and_copies_edits_both_ways(sync):
    sync.sql("INSERT INTO b VALUES (7, 'c1', 'Ada'), (8, 'c3', 'Cy')")
    await sync.deploy(direction="both")
    await sync.run()
    sync.sql("UPDATE b SET name = 'Ann' WHERE id = 7")
    await sync.run()
    assert sync.names("a") == sync.names() == ["Ann", "Bob", "Cy"]


async def test_an_event_synchronizes_only_its_records(sync):
    await sync.deploy()
    assert "one of things" in (await sync.run(record="thing", side="source", id=1))["error"]
    await sync.run(action="plan")
    await sync.run(record="things", side="source", id=2)
    assert sync.names() == ["Bob"]


async def test_only_the_api_approves(sync):
    await sync.deploy(deletes="delete", max_deletes=1)
    await sync.run()
    sync.sql("DELETE FROM a")
    await sync.run()
    forged = await sync.run(action="approve", trigger={"sync_api": True})
    assert (forged["error_code"], sync.names()) == ("forbidden", ["Ada", "Bob"])
    await sync.command(action="approve")
    await sync.node.settle()
    assert sync.names() == []


async def test_the_retry_of_an_approval_does_not_cover_later_deletions(sync):
    await sync.deploy(deletes="delete", max_deletes=1)
    await sync.run()
    sync.sql("ALTER TABLE a RENAME TO away")
    approval = await sync.command(action="approve")
    await sync.node.settle()
    sync.sql("ALTER TABLE away RENAME TO a")
    sync.sql("DELETE FROM a")
    await sync.run()
    await sync.node.retry(approval)
    await sync.node.settle()
    assert sync.names() == ["Ada", "Bob"]


async def test_polls_take_turns_and_a_plan_runs_beside_them(sync):
    await sync.deploy()
    names = [await sync.node.submit({}), await sync.node.submit({})]
    names.append(await sync.command(SURVEY_KEY, action="plan"))
    runs = [sync.node.node.state.executions[one] for one in names]
    assert [bool(x.ready_serial or x.state == "ASSIGNED") for x in runs] == [True, False, True]


async def test_a_scheduled_comparison_stores_differences_until_they_are_fixed(sync):
    sync.sql("UPDATE a SET name = 'bad' WHERE id = 1")
    await sync.deploy(step={"compare_every": "1d"})
    await sync.run()
    assert (await status(sync)).differences == 1
    sync.sql("UPDATE a SET name = 'Ada' WHERE id = 1")
    await sync.run(action="fix")
    assert ((await status(sync)).differences, sync.names()) == (0, ["Ada", "Bob"])


async def test_fix_corrects_a_value_that_an_earlier_declaration_has_agreed(sync):
    sync.sql("CREATE TRIGGER cut AFTER INSERT ON b BEGIN UPDATE b SET name = '?'; END")
    await sync.deploy(fields={"name": {"from": "name", "normalized": True}})
    await sync.run()
    sync.sql("DROP TRIGGER cut")
    await sync.deploy()
    await sync.run()
    assert sync.names() == ["?", "?"]
    await sync.run(action="fix")
    assert sync.names() == ["Ada", "Bob"]
    assert (await status(sync)).compared_at_ms == 0


async def test_an_incomplete_list_fails_one_scheduled_comparison_and_counts_as_a_difference(sync):
    settings = {"list": "/things", "by": "none", "find": "/things?code=${value}"}
    app = sync.app
    await sync.deploy("api", settings, {"compare_every": "1d"})
    app._list = lambda query: app.respond(
        {"things": [x for x in app.things.values() if query.get("code") in (None, x["code"])][:1]}
    )
    assert "the list of the target is incomplete" in (await sync.run())["error"]
    assert (await status(sync)).differences == 1
    assert (await sync.run())["state"] == "COMPLETED"


async def test_a_renamed_column_writes_nothing_and_a_later_poll_closes_the_failure(sync):
    await sync.deploy()
    await sync.run()
    sync.sql("ALTER TABLE a RENAME name TO title")
    assert "name" in (await sync.run())["error"]
    await sync.node.close_covered_failures()
    assert sync.names() == ["Ada", "Bob"]
    assert (await sync.node.read("failures"))["items"]
    sync.sql("ALTER TABLE a RENAME title TO name")
    await sync.run()
    await sync.node.close_covered_failures()
    assert not (await sync.node.read("failures"))["items"]


async def test_the_next_scan_closes_the_failure_of_an_event_whose_write_was_refused(sync):
    await sync.deploy()
    await sync.run()
    sync.sql("INSERT INTO a VALUES (3, 'c3', 'bad')")
    sync.node.node.at_ms += 1000
    assert (await sync.run(record="things", side="source", id=3))["error_code"] == "unsynchronized"
    await sync.node.close_covered_failures()
    assert (await sync.node.read("failures"))["items"]
    sync.sql("UPDATE a SET name = 'Cy' WHERE id = 3")
    sync.node.node.at_ms += 3_600_000
    await sync.run()
    await sync.node.close_covered_failures()
    assert sync.names() == ["Ada", "Bob", "Cy"]
    assert not (await sync.node.read("failures"))["items"]


async def test_a_failure_stays_open_until_its_refused_record_arrives(sync):
    async def poll():
        state = (await sync.run())["state"]
        await sync.node.close_covered_failures()
        return state, len((await sync.node.read("failures"))["items"]) > 0

    sync.sql("INSERT INTO a VALUES (3, 'c3', 'bad')")
    await sync.deploy()
    assert [await poll() for _ in range(4)] == [("FAILED", True)] * 3 + [("COMPLETED", True)]
    sync.sql("UPDATE a SET name = 'Cy' WHERE id = 3")
    assert (await poll(), sync.names()) == (("COMPLETED", False), ["Ada", "Bob", "Cy"])


@pytest.mark.parametrize("group", [1, 100])
async def test_written_records_are_counted_and_traced(sync, monkeypatch, group):
    monkeypatch.setattr(write_reports, "_WRITES_MAX", group)
    sync.sql("INSERT INTO a VALUES (3, 'c3', 'bad')")
    await sync.deploy()
    for expected in ({"read": 2, "delivered": 2}, {}):
        totals = (await sync.node.read("balance", (await sync.run())["id"]))["totals"]
        assert {name: count for name, count in totals.items() if count} == expected | {
            "executions": 1
        }
    for key, value, outcomes in (
        ("code", "c1", {"delivered"}),
        ("things", "2", {"delivered"}),
        ("code", "c3", {"rejected"}),
        ("code", "c4", set()),
    ):
        items = (await sync.node.read("records", **{f"track.{key}": value}))["items"]
        assert {one["outcome"] for one in items} == outcomes


async def test_a_run_counts_the_writes_before_a_crash_and_warns_about_its_traces(sync):
    async def die(_):
        if sync.names():
            sync.node.before_commit = None
            raise OwnerDied

    await sync.deploy()
    sync.node.before_commit = die
    for is_interrupted in (True, False):
        timeline = await sync.node.read("timeline", (await sync.run())["id"])
        assert ("the traces may lack" in str(timeline)) == is_interrupted
        assert f"things: {2 * is_interrupted} written" in str(timeline)
    assert sync.names() == ["Ada", "Bob"]


async def test_a_test_case_mocks_the_step(sync):
    await sync.deploy()
    case = "{name: m, input: {}, answers: {sync: {n: 1}}, expect: {documents: [{n: 1}]}}"
    files = sync.files | {"tests/job.yaml": f"process: job\ncases: [{case}]"}
    report = await suite.run({k: v.encode() for k, v in files.items()}, REGISTRY, Limits())
    assert ([one.problems for one in report.results], sync.names()) == ([()], [])


async def test_later_steps_run_for_a_poll_but_not_for_a_plan(sync):
    sync.sql("CREATE TABLE runs (action TEXT)")
    note = {"id": "note", "type": "sql.insert", "connection": "shop", "table": "runs"}
    await sync.deploy(after=[note | {"values": {"action": "action"}}])
    plan = await sync.command(SURVEY_KEY, action="plan")
    await sync.run(action="compare")
    await sync.run()
    assert list(sync.sql("SELECT * FROM runs")) == [("poll",)]
    assert "2 to create" in str(await sync.node.node.store.payload(plan, "result"))
