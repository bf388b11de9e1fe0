"""All documents of a `singer.write` step reach one run of the target."""

import json

import pytest

from molecule.config import Limits
from molecule.sdk.testing import make_context, make_document
from tests.connectors.singer import programs
from tests.fakes.loads import Load
from tests.fakes.schema_files import component_with

pytestmark = pytest.mark.slow

WRITE = "{id: load, type: singer.write, connection: c, stream: orders, key_properties: [id], %s}"
ROWS = [{"id": number} for number in range(30)]
WITH_BAD_ROWS = [{}, *ROWS[:20], {}, *ROWS[20:]]


class Target:
    def __init__(self, folder):
        self._folder, self._log = folder, folder / "runs"

    def load(self, step, rows=ROWS, *, then="", settings=""):
        body = f"""
            with open({str(self._log)!r}, "a") as runs:
                print(json.dumps([json.loads(line) for line in sys.stdin]), file=runs)
            {then}
        """
        programs.install_script(self._folder, "target-test", body)
        self._log.touch()
        steps = f"steps: [{{id: each, type: split, path: rows}}, {step}]"
        connection = ("singer", f"{{program: target-test, {settings}}}")
        return Load(
            steps,
            {"c": connection},
            {"rows": rows},
            limits=Limits(batch_rows=7, effects_per_checkpoint_max=7),
        )

    @property
    def first_schema(self):
        return json.loads(self._log.read_text().splitlines()[0])[0]["schema"]

    @property
    def runs(self):
        runs = map(json.loads, self._log.read_text().splitlines())
        return [[one["record"] for one in run if "record" in one] for run in runs]


@pytest.fixture
def target(folder):
    return Target(folder)


async def test_bad_and_bypassing_rows_are_left_out_even_if_owners_die(target):
    step = WRITE % "on_error: dead_letter, when: $not(id = 3), output: {into: result}"
    load = target.load(step, WITH_BAD_ROWS)
    load.die_at(lambda sent: target.runs and "record_checkpoint" in str(sent))
    outcome = await load.outcome()
    assert load.attempts > 1
    assert target.runs == [ROWS[:3] + ROWS[4:]]
    assert [one.id for one, *_ in outcome.dead_letters] == ["0.0", "0.21"]
    assert outcome.values == [
        row if row["id"] == 3 else row | {"result": {"written": 1}} for row in ROWS
    ]


async def test_a_bad_row_that_fails_the_step_starts_no_target(target):
    outcome = await target.load(WRITE % "", [*ROWS, {}]).outcome()
    assert (outcome.state, target.runs) == ("FAILED", [])
    assert "document 0.30: record 1 has no value for its key id" in outcome.error


async def test_a_try_catches_only_the_bad_rows(target):
    catch = "[{steps: [{id: note, type: map, to: {bad: 'true'}}]}]"
    step = f"{{id: t, type: try, each: true, body: [{WRITE % ''}], catch: {catch}}}"
    outcome = await target.load(step, WITH_BAD_ROWS).outcome()
    assert (target.runs, outcome.values.count({"bad": True})) == ([ROWS], 2)


@pytest.mark.parametrize(
    ("resolution", "runs", "dead_letters"), [("done", 1, 0), ("not_done", 2, 0), ("fail", 1, 30)]
)
async def test_one_resolution_covers_all_documents(target, resolution, runs, dead_letters):
    load = target.load(WRITE % "", then="sys.exit(len(open(runs.name).readlines()) == 1)")
    assert (await load.run()).state == "IN_DOUBT"
    ((key, (intent, _)),) = load.node.intents.items()
    load.node.intents[key] = intent, resolution
    outcome = await load.outcome()
    assert (target.runs, len(outcome.dead_letters)) == ([ROWS] * runs, dead_letters)
    assert dead_letters or outcome.values == ROWS


@pytest.mark.parametrize(
    ("each_run", "stream", "state", "runs"),
    [
        ("adds", "orders", "COMPLETED", 2),
        ("replaces", "orders", "FAILED", 1),
        ("replaces", "'part-${id < 15}'", "COMPLETED", 2),
    ],
)
async def test_a_loop_never_replaces_its_own_output(target, each_run, stream, state, runs):
    write = (WRITE % "").replace("orders", stream)
    step = f"{{id: loop, type: foreach, size: 15, steps: [{write}]}}"
    outcome = await target.load(step, settings=f"each_run: {each_run}").outcome()
    assert (outcome.state, len(target.runs)) == (state, runs)


@pytest.mark.parametrize(("settings", "failed"), [("", 30), ("scratch_files: ['*.csv']", 0)])
async def test_output_in_the_temporary_folder_fails_all_documents(target, settings, failed):
    then = "open('orders.csv', 'w').write('id')"
    load = target.load(WRITE % "on_error: dead_letter", then=then, settings=settings)
    errors = [error for *_, error in (await load.outcome()).dead_letters]
    assert (len(errors), target.runs) == (failed, [ROWS])
    assert all("wrote orders.csv to its temporary folder" in error for error in errors)


def test_a_named_schema_converts_the_records():
    step = component_with("singer.write", "stream: items, schema: item")

    request = step.prepare(make_document({"price": "9.90", "sku": 7}), make_context())

    assert request.body["records"] == [{"sku": "7", "price": 9.9}]
