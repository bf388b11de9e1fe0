"""Without `on_error`, a bad record fails alone and as a whole."""

from functools import partial

import pytest

from molecule.component.triggering import BAD_RECORDS
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from tests.fakes.batched_execution import BatchedExecution
from tests.fakes.executions import Execution, a_process, at_points, documents
from tests.fakes.keyed_execution import KeyedExecution
from tests.fakes.target import Target
from tests.unit.cluster.builders import Replica

READ = "{id: read, type: target.source}"
SAVE = "{id: save, type: target.upsert}"
MARK = "{id: mark, type: target.upsert, body: order}"
SPLIT = "{id: orders, type: split, path: orders}, {id: lines, type: split, path: lines}"
JOIN = "{id: one, type: distinct, key: order}"


@pytest.fixture(params=[Execution, partial(BatchedExecution, batch_rows=2)], ids=["short", "long"])
def run(request):
    def run(steps, rows=(), given=({},), **options):
        process, target = a_process(f"steps: [{steps}]"), Target(rows=list(rows))
        execution = request.param(process, documents(*given), target=target, **options)
        execution.finish = execution.run()
        return execution

    return run


def numbered(count, *bad):
    return [{"n": n, "refused": n in bad} for n in range(count)]


def orders(*bad):
    def order(number):
        lines = ({"order": number, "n": 10 * number + at} for at in range(3))
        return {"id": number, "lines": [one | {"refused": one["n"] in bad} for one in lines]}

    return [{"orders": [order(1), order(2), order(3)]}]


def received(execution, step):
    bodies = dict(execution.target.received)
    return [payload.decode_value(body) for key, body in bodies.items() if f"{step}/" in key]


def letters(execution):
    return [(one.stood_at, one.document.value) for one in execution.letters]


def test_the_other_records_continue_and_the_run_fails(run):
    execution = run(f"{READ}, {SAVE}, {{id: mark, type: target.put, body: n}}", numbered(4, 1))
    assert (execution.finish.state, execution.finish.failure.code) == ("FAILED", "max_failed")
    assert received(execution, "mark") == [0, 2, 3]
    assert letters(execution) == [("save", {"n": 1, "refused": True})]


@pytest.mark.parametrize(
    ("steps", "count"),
    [
        (SAVE, 1),
        ("{id: save, type: target.upsert, on_error: fail}", 3),
        (f"{SAVE}, {{id: sum, type: aggregate, count: n}}, {{id: mark, type: target.put}}", 3),
        (f"{{id: each, type: foreach, steps: [{SAVE}]}}, {{id: file, type: combine}}", 3),
        ("{id: save, type: target.insert, undo: [{id: back, type: target.put}]}", 3),
        (f"{{id: all, type: try, body: [{SAVE}], finally: [{{id: l, type: log, message: m}}]}}", 3),
    ],
)
def test_a_step_fails_as_a_whole_if_the_others_must_not_continue(run, steps, count):
    execution = run(f"{READ}, {steps}", numbered(count, 0))
    assert execution.finish.failure.message == "the row is refused"
    assert (execution.target.received, execution.letters) == ([], [])


def test_a_total_may_lack_a_row_that_its_author_sets_aside(run):
    save = "{id: save, type: target.upsert, on_error: dead_letter}"
    execution = run(f"{READ}, {save}, {{id: sum, type: aggregate, count: n}}", numbered(3, 0))
    assert [one.value for one in execution.finish.documents] == [{"n": 2}]


def test_an_unreachable_target_sets_nothing_aside():
    process = a_process("steps: [{id: put, type: target.put, retry: {max: 0}}]")
    target = Target(failures={"put": [(ErrorClass.TRANSIENT_DEFINITE, False)]})
    execution = Execution(process, documents(1, 2, 3), target=target)
    assert execution.run().failure.code == "transient.definite"
    assert (target.received, execution.letters) == ([], [])


@pytest.mark.parametrize("kind", [Execution, partial(BatchedExecution, batch_rows=120)])
@pytest.mark.parametrize(
    ("step", "set_aside"), [(SAVE, 99), ("{id: check, type: raise, code: X, when: refused}", 0)]
)
def test_a_step_stops_only_if_its_first_hundred_documents_all_fail(kind, step, set_aside):
    def run(rows):
        process = a_process(f"steps: [{READ}, {step}]")
        execution = kind(process, documents({}), target=Target(rows=rows))
        return execution.run().failure.message, len(execution.letters)

    message, count = run(numbered(150, *range(100)))
    assert message.endswith("the step's first 100 documents have all failed")
    assert count == set_aside
    assert run(numbered(150, *range(1, 130)))[1] == 129
    assert run(numbered(150, *range(99), *range(100, 130)))[1] == 129


@pytest.mark.parametrize("crash", [(), *((point,) for point in range(2, 30, 3))])
@pytest.mark.parametrize(
    "steps",
    [
        f"{SPLIT}, {SAVE}, {JOIN}, {MARK}",
        f"{SPLIT}, {{id: each, type: foreach, steps: [{SAVE}]}}, {JOIN}, {MARK}",
        f"{SPLIT}, {{id: save, type: target.upsert, on_error: dead_letter}}, {JOIN}, {MARK}",
    ],
)
def test_an_order_with_bad_lines_is_one_dead_letter_and_is_not_marked(run, steps, crash):
    given = orders(20, 22)
    execution = run(steps, given=given, crash=at_points(crash))
    assert received(execution, "mark") == [1, 3]
    assert letters(execution) == [("lines", given[0]["orders"][1])]


def test_an_order_in_a_batch_is_set_aside_whole(run):
    rows = orders(20, 22)[0]["orders"]
    steps = f"{READ}, {{id: lines, type: split, path: lines}}, {SAVE}, {JOIN}, {MARK}"
    execution = run(steps, rows)
    assert (received(execution, "mark"), letters(execution)) == ([1, 3], [("lines", rows[1])])


def test_a_total_for_each_order_is_written_only_for_whole_orders(run):
    inner = (
        f"{{id: lines, type: split, path: lines}}, {SAVE}, "
        "{id: sum, type: aggregate, sum: {n: n}}, {id: mark, type: target.put, body: n}"
    )
    steps = f"{{id: orders, type: split, path: orders}}, {{id: e, type: foreach, steps: [{inner}]}}"
    execution = run(steps, given=orders(21))
    assert list(map(int, received(execution, "mark"))) == [33, 93]
    assert [step for step, _ in letters(execution)] == ["e/lines"]


def test_a_later_path_does_not_get_an_order_with_a_bad_line(run):
    paths = (
        f"{{send: [{{id: lines, type: split, path: lines}}, {SAVE}], "
        "after: [{id: mark, type: target.put, body: id}]}"
    )
    steps = f"{{id: orders, type: split, path: orders}}, {{id: b, type: branch, paths: {paths}}}"
    assert received(run(steps, given=orders(21)), "mark") == [1, 3]


def test_a_single_order_with_a_bad_line_fails_its_execution(run):
    steps = f"{{id: lines, type: split, path: lines}}, {SAVE}, {JOIN}, {MARK}"
    execution = run(steps, given=orders(11)[0]["orders"][:1])
    assert execution.finish.failure.message == "the row is refused"
    assert (received(execution, "mark"), execution.letters) == ([], [])


def a_try(body, errors="[]", more=""):
    catch = f"[{{errors: {errors}, steps: [{{id: note, type: target.put, body: n}}]}}]"
    return f"{{id: t, type: try, {more}body: [{body}], catch: {catch}}}".replace("errors: [], ", "")


@pytest.mark.parametrize(("more", "caught"), [("", [1]), ("each: false, ", [0, 1, 2])])
def test_a_try_catches_only_the_bad_record_by_default(run, more, caught):
    execution = run(f"{READ}, {a_try(SAVE, more=more)}", numbered(3, 1))
    assert (execution.finish.state, received(execution, "note")) == ("COMPLETED", caught)


def test_a_try_writes_no_total_that_lacks_a_caught_record(run):
    body = f"{SAVE}, {{id: sum, type: aggregate, count: n}}, {{id: mark, type: target.put}}"
    execution = run(f"{READ}, {a_try(body)}", numbered(3, 1))
    assert (received(execution, "mark"), received(execution, "note")) == ([], [0, 1, 2])


def test_a_record_that_no_catch_matches_fails_alone(run):
    steps = f"{READ}, {a_try(SAVE, '[OTHER]')}, {{id: mark, type: target.put, body: n}}"
    execution = run(steps, numbered(3, 1))
    assert (execution.finish.state, received(execution, "mark")) == ("FAILED", [0, 2])
    assert letters(execution) == [("t/save", {"n": 1, "refused": True})]


def test_a_stored_catch_of_the_whole_list_still_reports_its_failure():
    def process(more):
        catch = "[{steps: [{id: w, type: wait, for: 1h}, {id: again, type: raise, code: Y}]}]"
        end = "finally: [{id: l, type: log, message: m}]"
        return a_process(
            f"steps: [{{id: t, type: try, {more}body: [{SAVE}], catch: {catch}, {end}}}]"
        )

    execution = Execution(process("each: false, "), documents(*numbered(3, 1)))
    execution.now_ms = execution.attempt().wait_until_ms
    execution.process = process("")
    assert execution.run().failure.code == "Y"


@pytest.mark.parametrize(
    "tracker",
    [
        "{id: new, type: diff, by: n}",
        "{id: all, type: diff, by: n}, {id: new, type: dedup, key: key}",
    ],
)
def test_progress_moves_past_the_delivered_records_of_a_failed_run(tracker):
    replica, given = Replica(), documents(*numbered(4, 1))
    check = "{id: check, type: raise, code: X, when: refused or value.refused}"
    process = a_process(f"steps: [{tracker}, {check}, {{id: put, type: target.put}}]")
    first = KeyedExecution(replica, "e1", process, given)
    assert (first.run().state, len(first.target.received)) == ("FAILED", 3)
    second = KeyedExecution(replica, "e2", process, given)
    second.run()
    assert second.target.received == []


TOTAL = "{id: sum, type: aggregate, count: n}, {id: mark, type: target.put, body: n}"
GAPS = "on_error: dead_letter"


@pytest.mark.parametrize(
    ("steps", "options", "marked"),
    [
        (TOTAL, "{}", []),
        (f"{{id: by, type: decision, if: n >= 0, then: [{TOTAL}]}}", "{}", []),
        ("{id: all, type: combine, format: csv}, {id: mark, type: target.put}", "{}", []),
        (TOTAL, "{max_failed: 1}", []),
        (TOTAL, "{max_failed: 2}", [3]),
        (TOTAL.replace("count: n", f"count: n, {GAPS}"), "{}", [3]),
        (f"{{id: each, type: foreach, steps: [{TOTAL}]}}", "{}", [1, 1, 1]),
    ],
)
def test_no_total_lacks_the_unreadable_rows_of_a_watched_file(steps, options, marked):
    process = a_process(f"options: {options}\nsteps: [{SAVE}, {steps}]")
    facts = {"trigger": {BAD_RECORDS: 2}}
    rows = [Document(str(n), {"n": n}, properties={} if n else facts) for n in range(3)]
    execution = Execution(process, tuple(rows))
    finish = execution.run()
    assert (len(received(execution, "save")), received(execution, "mark")) == (3, marked)
    assert (finish.failure and finish.failure.code) == (None if marked else "incomplete")


@pytest.mark.parametrize("form", ["%s", "{id: each, type: foreach, steps: [%s]}"])
def test_a_bad_order_fails_alone_although_the_lines_read_their_parent(run, form):
    line = "{id: line, type: target.put, body: $parent.n}"
    check = """{id: check, type: map, merge: true, to: {v: '$number(refused ? "x" : "1")'}}"""
    body = form % f"{check}, {{id: lines, type: split, path: lines}}, {line}"
    given = [one | {"lines": [{}]} for one in numbered(3, 1)]
    execution = run(f"{{id: orders, type: split, path: orders}}, {body}", given=[{"orders": given}])
    assert received(execution, "line") == [0, 2]
    assert [value for _, value in letters(execution)] == [given[1]]
