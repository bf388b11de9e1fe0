"""The lines that state a process's guarantees agree with what the runtime gets."""

from itertools import product

import orjson
import pytest

from molecule.definition.analysis import step_roles
from molecule.definition.analysis.record_safety import guarantees
from molecule.definition.resources.build_results import BuiltOptions
from molecule.model.effect import Effect
from molecule.model.records import record_labels
from molecule.model.runtime.versions import version_traits
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica
from tests.unit.definition.analysis.test_turns import MANUAL, MARK, READ, SCHEDULE, WRITES, parse

POST = "{id: pay, type: http.request, connection: api, method: POST, path: /pay%s}"
POST %= ", on_error: dead_letter%s"
PAY, PAY_ONCE = POST % "", POST % ", once_per: {payment: id}, once_for: 36h"
SAVE = "{id: save, type: sql.upsert, connection: out, table: t, match: [id]%s}"
INSERT = "{id: add, type: sql.insert, connection: out, table: t, exactly_once: true%s}"
MERGE = "{id: merge, type: delta.write, connection: lake, table: t, mode: merge, key: [id]}"
DIFF, DEDUP = "{id: new, type: diff, by: id}", "{id: new, type: dedup, key: id, window: 1d}"
COUNT = "{id: count, type: variable.set, set: {total: $variables.total + 1}}"
JOBS = [
    [PAY],
    [PAY_ONCE],
    [SAVE % ""],
    [INSERT % ""],
    [INSERT % ", effect_key: id"],
    [MERGE],
    [DEDUP, INSERT % ""],
    [DEDUP, PAY],
    [READ, PAY],
    [READ, PAY_ONCE, MARK],
    [READ, SAVE % ""],
    [READ, DIFF, INSERT % ""],
    [READ, WRITES["undeclared"] % "id"],
    [READ, WRITES["built-in"] % "$parent.id"],
    ["{id: send, type: kafka.publish, connection: bus, topic: t, key: '${id}'}"],
]
OPTIONS = ["{}", "{overlap: allow}", "{overlap: queue}", "{concurrency: {by: id, limit: 2}}"]


def topics(definition, step=None):
    lines = guarantees.describe(definition)
    return {one.topic: one for one in lines if one.steps == ((step,) if step else ())}


@pytest.mark.parametrize(
    ("steps", "sentence"),
    [([PAY_ONCE], "An input is sent as it arrived"), ([READ, PAY_ONCE], "is set aside")],
)
def test_the_lines_say_whether_a_cancellation_stops_a_request(steps, sentence):
    assert sentence in topics(parse(*steps), "pay")["once"].text


def who_waits(options):
    """Submit runs for the records 1, 1 and 2 to the state machine, and return which must wait."""
    replica = Replica()
    fields = {name: getattr(options, name) for name in ("keyed", "concurrency_limit", "overlap")}
    replica.deploy("job", traits=options.traits, **fields)
    for name, record in (("first", 1), ("same", 1), ("other", 2)):
        content = orjson.dumps([{"id": "0", "value": {"id": record}, "properties": {}}])
        key = str(record) if options.keyed else ""
        replica.submit(name, process="job", input=wire.Payload(inline=content), concurrency_key=key)
    return [name for name, one in replica.state.executions.items() if not one.ready_serial]


@pytest.mark.parametrize("steps", JOBS, ids=lambda steps: "-".join(x[5:9] for x in steps))
def test_the_lines_agree_with_the_traits_and_the_plans(steps):
    for trigger, options in product((MANUAL, SCHEDULE), OPTIONS):
        definition = parse(*steps, trigger=trigger, options=options)
        built, lines = BuiltOptions.from_definition(definition, ()), guarantees.describe(definition)
        assert {trait for one in lines for trait in one.traits} <= set(built.traits)
        assert all(bool(one.fix) is (one.topic == "unprotected") for one in lines)

        runs = topics(definition)["turns"].text
        claimed = ["same"] if runs.startswith("Runs whose input has the same") else []
        claimed = ["same", "other"] if runs.startswith("Runs take turns") else claimed
        assert who_waits(built) == claimed, (trigger, options, runs)
        assert ("times are skipped" in runs) is (version_traits.MERGES_WAITING_RUNS in built.traits)

        order, progress = definition.write_order, definition.progress
        for step in filter(step_roles.delivers, definition.steps):
            own = {one.topic: one.text for one in lines if step.path in one.steps}
            assert own
            is_logged = step.path in order.writes and not order.allows_overlap
            assert ("received last wins" in own.get("order", "")) is is_logged
            has_key = bool(step.once_per or step.effect_key or step.path in progress.inherited)
            assert ("within one run" not in own.get("once", "within one run")) is has_key
            if step.effect is Effect.ONCE:
                assert ("unprotected" in own) is not has_key


def test_a_payment_with_a_key_has_no_gap():
    mark = MARK[:-1] + ", on_error: dead_letter}"
    lines = guarantees.describe(parse(READ, PAY_ONCE, mark, trigger=SCHEDULE))
    assert [(one.topic, one.steps) for one in lines] == [
        ("once", ("pay",)),
        ("order", ("mark",)),
        ("turns", ()),
        ("unprotected", ("mark",)),
    ]
    assert lines[0].text.startswith("Sends one request for each `id` in 36 hours")
    assert "because `read` may read the same rows" in lines[2].text


@pytest.mark.parametrize(
    ("steps", "options", "step", "setting"),
    [
        ([PAY], "{}", "pay", "`once_per: "),
        ([INSERT % ""], "{}", "add", "`effect_key: "),
        ([SAVE % ""], "{}", "save", "`source_version: updated_at`"),
        ([SAVE % ""], "{overlap: allow}", "save", "Remove `options.overlap`"),
        ([MERGE], "{overlap: allow}", "merge", "overlap: queue"),
        ([READ, PAY], "{overlap: allow}", None, "overlap: queue"),
        ([READ, WRITES["built-in"] % "$parent.id"], "{}", None, "overlap: queue"),
    ],
)
def test_a_gap_names_the_setting_that_closes_it(steps, options, step, setting):
    assert setting in topics(parse(*steps, options=options), step)["unprotected"].fix


@pytest.mark.parametrize(
    ("steps", "options", "is_protected"),
    [
        ([COUNT], "{}", True),
        ([COUNT], "{concurrency: {by: id}}", True),
        ([COUNT], "{overlap: allow}", False),
        ([COUNT], "{overlap: queue}", True),
        ([READ, PAY, COUNT], "{}", True),
        ([READ, PAY_ONCE, COUNT], "{}", True),  # Even a run that is in doubt keeps its turn.
    ],
)
def test_a_persistent_variable_needs_runs_that_keep_their_turn(steps, options, is_protected):
    variables = "variables: {total: {initial: 0, persist: true}}"
    gap = topics(parse(*steps, options=f"{options}\n{variables}")).get("unprotected")
    assert (gap is None) is is_protected
    assert gap is None or "persistent `total`" in gap.text


@pytest.mark.parametrize("options", ["{}", "{overlap: allow}"])
@pytest.mark.parametrize(
    "write",
    [
        SAVE,
        "{id: save, type: http.request, connection: api, method: PUT, path: '/orders/${id}'%s}",
        "{id: save, type: file.write, connection: out, path: '${id}.json', format: json%s}",
    ],
)
def test_the_source_version_closes_the_gap_of_a_keyed_write(write, options):
    assert "unprotected" in topics(parse(write % "", options=options), "save")
    lines = topics(parse(write % ", source_version: updated_at", options=options), "save")
    assert list(lines) == ["order"]
    assert lines["order"].text.startswith("An older version of a record never replaces a newer")


def test_steps_with_the_same_guarantee_share_a_line_and_a_reader_has_none():
    second = PAY.replace("id: pay", "id: tip")
    assert [one.steps for one in guarantees.describe(parse(PAY, second))] == [
        ("pay", "tip"),
        (),
        ("pay",),  # The advice gives each step a key name of its own.
        ("tip",),
    ]
    assert guarantees.describe(parse(READ)) == ()


@pytest.mark.parametrize(
    ("paths", "is_required", "start"),
    [
        ([("properties",), ("value",)], False, "Runs overlap, because no field"),
        ([("properties",), ("value",)], True, "Runs take turns to keep their writes in order"),
        ([("value",)], False, "Runs whose whole input is the same single value take turns."),
    ],
)
def test_a_key_without_a_field_is_described_in_words(monkeypatch, paths, is_required, start):
    key = record_labels.InputKey(paths, is_exact=False, is_required=is_required)
    monkeypatch.setattr(guarantees._Process, "_input_key", lambda _: key)
    assert topics(parse(SAVE % ""))["turns"].text.startswith(start)
    content = orjson.dumps([{"value": 7, "properties": {"a": 1}}])
    assert bool(record_labels.digests(key, content)) == (len(paths) == 1)
