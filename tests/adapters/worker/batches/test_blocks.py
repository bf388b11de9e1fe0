"""Blocks, loops and requests take a long list without holding it in memory."""

import pytest

from molecule.config import Limits
from molecule.model.effect import ErrorClass
from tests.fakes.batched_execution import BatchedExecution
from tests.fakes.executions import a_process, at_points, documents
from tests.fakes.target import Target

ROWS = [{"n": n} for n in range(130)]
PUT = "[{id: put, type: target.put}]"
SMALL = Limits(worker_memory_bytes_max=100_000)
"""Has room for about 30 ordinary documents."""
STEPS = [
    "type: target.put",
    f"type: decision, if: n % 2 = 0, then: {PUT}, else: [{{id: odd, type: target.put}}]",
    f"type: try, body: {PUT}, finally: [{{id: log, type: log, message: a}}]",
    f"type: branch, paths: {{a: {PUT}, b: [{{id: stop, type: stop}}]}}",
    f"type: foreach, size: 3, concurrency: 2, steps: {PUT}",
    f"type: repeat, until: 'true', max: 1, steps: {PUT}",
]


def load(*steps, kind=BatchedExecution, batch_rows=20, **options):
    text = "".join(f", {{id: s{at}, {step}}}" for at, step in enumerate(steps))
    process = a_process(f"steps: [{{id: read, type: target.rows, of: rows}}{text}]")
    return kind(process, documents({"rows": ROWS}), batch_rows=batch_rows, **options)


def delivered(execution):
    return sorted(
        int(key.rpartition(".")[2].partition("~")[0])
        for key, _ in execution.target.received
        if "/read/" not in key
    )


@pytest.mark.parametrize("step", STEPS)
def test_a_list_that_does_not_fit_in_memory_is_delivered_and_keeps_its_order(step):
    execution = load(step, limits=SMALL)
    assert [one.value for one in execution.run().documents] == ROWS
    assert delivered(execution) == list(range(130))


def test_only_the_rows_that_wait_are_loaded():
    execution = load("type: wait, for: 1h, when: n % 50 = 7", limits=SMALL)
    assert [one.value for one in execution.run().documents] == ROWS
    assert execution.attempts == 2


def test_a_row_in_doubt_does_not_hold_up_the_others_and_is_sent_once():
    target = Target(failures={"s0/tell": [(ErrorClass.TRANSIENT_UNKNOWN, True)]})
    execution = load(
        "type: decision, if: n > 100, then: [{id: tell, type: target.tell}]", target=target
    )
    assert execution.run().state == "IN_DOUBT"
    assert delivered(execution) == list(range(101, 130))
    execution.answer("e1/s0/tell/0.101", "done")
    assert [one.value for one in execution.run().documents] == ROWS
    assert delivered(execution) == list(range(101, 130))


@pytest.mark.parametrize(("total", "state"), [(8_385, "COMPLETED"), (190, "FAILED")])
def test_an_assertion_sees_the_whole_list(total, state):
    assert load(f"type: assert, together: $sum($.n) = {total}").run().state == state


def test_a_row_becomes_one_dead_letter_if_its_condition_and_then_a_path_fail():
    fail = "then: [{id: bad, type: raise, code: BAD}], on_error: dead_letter"
    execution = load(f"type: decision, if: 'n = 3 ? n : true', {fail}")
    execution.run()
    assert sorted(value["n"] for value, _ in execution.kept.dead_letters) == list(range(130))


@pytest.mark.parametrize("point", [-1, 3, 9, 60])
def test_a_large_file_needs_no_foreach(point):
    steps = "steps: [{id: a, type: split, format: csv}, {id: b, type: target.upsert}]"
    execution = BatchedExecution(a_process(steps), (), batch_rows=100, crash=at_points([point]))
    content = "n,m\n" + "".join(f"{n},x\n" for n in range(1_200))
    execution.given = documents(execution.stored.keep("rows.csv", content.encode()))
    assert [one.value["n"] for one in execution.run().documents] == list(map(str, range(1_200)))
    assert set(delivered(execution)) == set(range(1_200))


@pytest.mark.parametrize("point", [-1, 70, 150])
def test_parents_that_do_not_fit_in_memory_reach_their_lines_in_any_order(point):
    execution = load(
        'type: split, path: \'[{"line": 0}, {"line": 1}]\'',
        "type: sort, by: line",
        "type: target.put",
        "type: map, to: '[line, $parent.n]'",
        limits=SMALL,
        crash=at_points([point]),
    )
    expected = [[line, n] for line in (0, 1) for n in range(130)]
    assert [one.value for one in execution.run().documents] == expected


def test_a_row_in_doubt_keeps_its_sorted_place_in_a_later_list_step():
    execution = load(
        "type: sort, by: [{by: n, order: descending}]",
        "type: target.tell, when: n = 3",
        "type: aggregate, list: {all: n}",
        target=Target(failures={"s1": [(ErrorClass.TRANSIENT_UNKNOWN, True)]}),
    )
    assert execution.run().state == "IN_DOUBT"
    execution.answer("e1/s1/0.3", "done")
    assert [one.value for one in execution.run().documents] == [{"all": list(range(129, -1, -1))}]


SORT = "type: sort, by: [{by: n % 7}]"
LASTING_SORT = f"{{id: s, {SORT}}}"
TELL = "type: target.tell, when: 'n in [3, 5, 70]'"


@pytest.mark.parametrize("batch_rows", [16, 1_000])
@pytest.mark.parametrize(
    "steps",
    [
        [SORT, TELL],
        [SORT, "type: target.tell, when: n = 6", TELL],
        [SORT, f"type: foreach, steps: [{{id: t, {TELL}}}]"],
        [SORT, f"type: decision, if: n > 1, then: [{{id: t, {TELL}}}]"],
        [f"type: decision, if: n >= 0, then: [{LASTING_SORT}, {{id: t, {TELL}}}]"],
    ],
)
def test_rows_in_doubt_keep_their_sorted_places_in_the_result(steps, batch_rows):
    paths = ["s1", "s2", "s1/t", "s0/t"]
    failures = {one: [(ErrorClass.TRANSIENT_UNKNOWN, True)] * 2 for one in paths}
    execution = load(*steps, target=Target(failures=failures), batch_rows=batch_rows)
    assert execution.run().state == "IN_DOUBT"
    for _ in range(2):
        for key in list(execution.kept.intents):
            execution.answer(key, "done")
        if (ended := execution.run()).state != "IN_DOUBT":
            break
    assert [one.value for one in ended.documents] == sorted(ROWS, key=lambda row: row["n"] % 7)
