"""Variables and caches move with the position, whatever happens to the execution."""

from itertools import count

import pytest

from molecule.config import Limits
from molecule.engine.protocol.instructions import Commit, StartTimer
from molecule.model.codec import payload
from molecule.model.effect import ErrorClass
from tests.fakes.dispatching_execution import PayloadReplica
from tests.fakes.distributed_execution import DistributedExecution
from tests.fakes.executions import Execution, a_process, at_points, documents
from tests.fakes.keyed_execution import KeyedExecution
from tests.properties.test_key_crashes import rows
from tests.unit.cluster.builders import Replica
from tests.unit.engine.recovery.test_resume_points import Durable, Refusing, resumed

INPUT = documents({"n": 1}, {"n": 2}, {"n": 3})
COUNT = "{id: count, type: variable.set, set: {sum: $variables.sum + n}}"
ADD = "{id: add, type: cache.add, cache: c, indexes: {n: n, all: 'true'}}"
BOTH = """'[$variables.sum, $count($cached("c", "all", true))]'"""
READ = f"{{id: read, type: map, to: {BOTH}}}"
SUM = "{id: sum, type: map, to: $variables.sum}"
WORK = f"{COUNT}, {ADD}, {{id: put, type: target.put, body: {BOTH}}}"
CALLED = {"work": f"trigger: {{type: called}}\nsteps: [{WORK}]"}
REJECT = "{id: check, type: assert, that: n != 2}"


def process(*steps, persist=False, **options):
    head = f"variables: {{sum: {{initial: 0, persist: {persist}}}}}\n"
    return a_process(f"{head}steps: [{', '.join(steps)}]", called=CALLED, **options)


def each(*steps, fields=""):
    return f"{{id: each, type: foreach, {fields} steps: [{', '.join(steps)}]}}"


def values(execution):
    finish = execution.run()
    assert finish.state == "COMPLETED", finish.failure
    return [document.value for document in finish.documents]


def sent(execution):
    return [payload.decode_value(body) for _, body in execution.target.received]


def with_a_crash_at_each_point(create):
    for point in count():
        execution = create(crash=at_points([point]), seed=point)
        yield execution
        if execution.attempts == len(execution.finishes):
            assert point > 10
            return


SHAPES = {
    "loop": each(WORK, "{id: w, type: wait, for: 1d}"),
    "concurrent": each(WORK, fields="concurrency: 3,"),
    "parallel": f"""{{id: both, type: parallel, paths: {{
        x: [{each("{id: call, type: call, process: work}")}],
        y: [{READ.replace("read", "early")}, {{id: also, type: target.put}},
            {{id: late, type: target.put, body: {BOTH}}}]}}}}""",
}


@pytest.mark.slow
@pytest.mark.parametrize("shape", SHAPES)
def test_after_any_crash_each_document_counts_once_and_requests_repeat_unchanged(shape):
    runnable = process(SHAPES[shape], READ)
    for execution in with_a_crash_at_each_point(lambda **how: Execution(runnable, INPUT, **how)):
        assert values(execution) == [[6, 3]] * 3
        assert len(set(execution.target.received)) == len(set(execution.target.keys()))


def test_a_retry_sends_the_values_of_its_first_try():
    put = f"{{id: put, type: target.put, body: {BOTH}, retry: {{max: 1, first: 1h, cap: 1h}}}}"
    other = f"{COUNT}, {{id: clear, type: cache.clear, cache: c}}"
    both = f"{{id: both, type: parallel, paths: {{x: [{put}], y: [{other}]}}}}"
    execution = Execution(process(ADD, both, READ), INPUT)
    execution.choose = lambda choices: min(choices, key=lambda item: isinstance(item, StartTimer))
    execution.target.failures["both/put"] = [(ErrorClass.TRANSIENT_UNKNOWN, True)]
    assert values(execution) == [[6, 0]] * 3
    assert (execution.attempts, sent(execution)) == (2, [[0, 3]] * 4)


def test_assignments_and_conditions_see_earlier_changes():
    step = """{id: s, type: variable.set, when: $variables.sum < 3,
        set: {sum: $variables.sum + n, twice: $variables.sum * 2, 'last[]': n, gone: nothing}}"""
    runnable = process(step, "{id: all, type: map, to: $variables}")
    assert values(Execution(runnable, INPUT))[0] == {"sum": 3, "twice": 6, "last": [2]}


FAILING = "{id: s, type: variable.set, set: {sum: $variables.sum + n, x: '$assert(n != 2)'}"


def test_a_failed_document_changes_nothing():
    assert values(Execution(process(FAILING + ", on_error: drop}", SUM), INPUT)) == [4, 4]


@pytest.mark.parametrize(
    "failing",
    [FAILING + "}", "{id: s, type: cache.add, cache: c, indexes: {all: 'n = 2 ? $ : true'}}"],
)
def test_a_catch_sees_the_changes_before_the_failed_step(failing):
    again = ADD.replace("id: add", "id: again")
    body = f"[{COUNT}, {ADD}, {failing}]"
    block = f"{{id: t, type: try, each: false, body: {body}, catch: [{{steps: [{again}]}}]}}"
    assert values(Execution(process(block, READ), INPUT))[0] == [6, 6]


def test_a_corrected_version_resumes_without_counting_twice():
    former = Durable(
        process(ADD, COUNT, FAILING + ", on_error: fail}", READ), INPUT, target=Refusing()
    )
    point = former.run().resume_point
    former.process = process(ADD, COUNT, FAILING.replace("!= 2", "> 0") + "}", READ)
    assert values(resumed(former, point))[0] == [12, 3]


def test_a_document_in_doubt_keeps_its_turn():
    execution = Execution(process(each(COUNT, "{id: tell, type: target.tell}", SUM)), INPUT)
    execution.target.failures["each/tell"] = [(ErrorClass.TRANSIENT_UNKNOWN, True)]
    assert execution.run().state == "IN_DOUBT"
    execution.answer("e1/each/tell/0", "done")
    assert values(execution) == [1, 3, 6]


def test_undo_sees_the_variables_of_its_effect():
    tell = "{id: tell, type: target.tell, undo: [{id: u, type: target.put, body: $variables.sum}]}"
    execution = Execution(process(each(COUNT, tell), REJECT), INPUT)
    assert execution.run().state == "FAILED"
    assert sent(execution)[3:] == [6, 3, 1]


def test_spread_iterations_read_the_variables():
    runnable = process(COUNT, each(SUM, fields="concurrency: 2, spread: true,"))
    execution = DistributedExecution(PayloadReplica(), runnable, INPUT)
    assert (values(execution), len(execution.parts)) == ([6] * 3, 3)


@pytest.mark.parametrize(
    ("last", "start", "expected"),
    [
        (SUM, "each/check", [3]),
        (SUM, "sum", [3]),
        (SUM, "", [2]),
        (SUM, "each/count", "not_kept"),
        (READ, "each/check", "not_kept"),
    ],
)
def test_a_redrive_has_the_right_value_or_fails(last, start, expected):
    first = Execution(process(each(COUNT, ADD, REJECT), last), INPUT)
    first.run()
    corrected = process(each(COUNT, ADD, REJECT.replace("!= 2", "> 0")), last)
    Execution(corrected, documents(*[{"n": 1}] * 40)).run()  # Compiles the expressions.
    redrive = Execution(corrected, (first.letters[0].document,))
    redrive.begins_at = start
    finish = redrive.run()
    failure = redrive.letters[0].failure if redrive.letters else finish.failure
    assert (failure.code if failure else [each.value for each in finish.documents]) == expected
    assert not any(document.properties for document in finish.documents)


def test_caches_have_several_indexes_and_survive_a_wait():
    runnable = process(
        "{id: mark, type: set, set: {was: n}}",
        "{id: add, type: cache.add, cache: c, indexes: {n: n, pair: '[a, b]', mail: mail}}",
        "{id: one, type: filter, if: n = 1}",
        """{id: clear, type: cache.clear, cache: c, index: n, key: '"1"'}""",
        "{id: w, type: wait, for: 1d}",
        "{id: find, type: cache.find, cache: c, index: pair, key: '[a, b]'}",
        """{id: m, type: map, to: {was: $properties.was, same: '$cached("c", "n", n)',
            none: '$cached("c", "mail", mail)'}}""",
    )
    given = [{"n": n, "a": "x", "b": n != 3} for n in (1, 2, 3, 2**60 + 1)]
    expected = [{"was": each["n"], "same": [each], "none": []} for each in given[1::2]]
    assert values(Execution(runnable, documents(*given))) == expected


def test_unchanged_values_are_stored_once():
    large = """{id: large, type: variable.set, when: n = 1, set: {text: '$pad("", 9000)'}}"""
    loop = each(COUNT, "{id: tell, type: target.tell}")
    sizes = []

    def measure(point, item):
        if point == "before" and isinstance(item, Commit):
            blobs = (blob.content for blob in item.checkpoint.blobs)
            sizes.append(sum(map(len, (item.checkpoint.position, *blobs))))

    runnable = process(ADD, large, "{id: few, type: filter, if: n < 5}", loop)
    values(Execution(runnable, documents(*({"n": n} for n in range(1_000))), crash=measure))
    assert sizes[0] > 100_000
    assert max(sizes[1:]) < 3_000


@pytest.mark.parametrize(
    "limit", ["variables_bytes_max", "execution_caches_bytes_max", "table_row_bytes_max"]
)
def test_an_exceeded_limit_is_named(limit):
    grow = """{id: s, type: variable.set, set: {sum: '$pad("", 600)'}}"""
    runnable = process(ADD, grow, persist=True, limits=Limits(**{limit: 500}))
    failure = KeyedExecution(Replica(), "e1", runnable, INPUT).run().failure
    assert failure.error_class == "limit"
    assert f"the limit is 500 ({limit})" in failure.message


def test_removed_documents_free_their_space():
    clear = "{id: clear, type: cache.clear, cache: c, index: n, key: n - 1}"
    runnable = process(each(ADD, clear), READ, limits=Limits(execution_caches_bytes_max=500))
    assert values(Execution(runnable, documents(*({"n": n} for n in range(9)))))[0] == [0, 1]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("last", "result"),
    [
        ("{id: down, type: sort, by: -n}", [3, 2, 1]),
        ("{id: back, type: return}", [1, 2, 3]),
        ("{id: none, type: filter, if: 'false'}", []),
        ("{id: end, type: stop, what: execution}", []),
    ],
)
def test_a_persistent_variable_is_saved_once_after_any_crash(last, result):
    runnable, replica, names = process(COUNT, last, persist=True), Replica(), count()

    def create(**how):
        return KeyedExecution(replica, f"e{next(names)}", runnable, INPUT, **how)

    for number, execution in enumerate(with_a_crash_at_each_point(create), 1):
        assert [value["n"] for value in values(execution)] == result
        assert rows(replica, "variables") == {"story/sum": str(6 * number)}


def test_a_failed_step_saves_nothing():
    reject = "{id: check, type: assert, that: n != 2, on_error: fail}"
    replica, runnable = Replica(), process(reject, each(COUNT), SUM, persist=True)
    assert KeyedExecution(replica, "e1", runnable, INPUT).run().state == "FAILED"
    assert rows(replica, "variables") == {}


def test_a_run_with_a_bad_record_saves_but_its_redrive_does_not():
    reject = "{id: check, type: assert, that: n != 2, on_error: fail_document}"
    replica, runnable = Replica(), process(each(reject, COUNT), SUM, persist=True)
    first = KeyedExecution(replica, "e1", runnable, INPUT)
    assert first.run().state == "FAILED"
    redrive = KeyedExecution(replica, "e2", runnable, (first.letters[0].document,))
    redrive.begins_at = "each/count"
    assert values(redrive) == [3]
    assert rows(replica, "variables") == {"story/sum": "4"}
