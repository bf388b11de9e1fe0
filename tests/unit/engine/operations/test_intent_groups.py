"""Consecutive `once` requests may share commits, and are still sent once each."""

from dataclasses import replace

import pytest

from molecule.config import Limits
from molecule.engine.checkpoints import positions
from molecule.engine.protocol.events import RequestFailed
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.effect import ErrorClass
from tests.fakes.batched_execution import BatchedExecution
from tests.fakes.executions import Crashed, a_process, at_points, documents
from tests.properties.handing_back import HandedBack

TELL = "{id: tell, type: target.tell}"
DONE_IF = "steps: [{id: ask, type: target.ask, of: tell}], done_if: count > 0"
VERIFY = f"verify: {{{DONE_IF}, not_done_if: count = 0}}"
VERIFIED = f"{{id: tell, type: target.tell, {VERIFY}}}"
COUNT = 24


class Sending(BatchedExecution):
    latency_ms = 0

    def __init__(self, steps=TELL, count=COUNT, batch_rows=20, failing=None, **options):
        options.setdefault("limits", Limits(intents_per_commit_max=32))
        rows = documents(*({"n": n} for n in range(count)))
        super().__init__(a_process(f"steps: [{steps}]"), rows, batch_rows=batch_rows, **options)
        self.groups, self.failing, self.forgets_resolved = [], failing or {}, True

    def _commit(self, item):
        self.groups.append(len(item.intents))
        super()._commit(item)

    def _perform(self, item, at_ms):
        if item.step.id != "tell":
            return super()._perform(item, at_ms)
        assert self.kept.intents[item.effect_key] == ""
        self.now_ms += self.latency_ms
        if error_class := self.failing.pop(item.request.body.get("n"), None):
            return RequestFailed(item.call, at_ms, 10, Failure(error_class, "no", "no"), True)
        return replace(super()._perform(item, at_ms), at_ms=at_ms + self.latency_ms)

    @property
    def arrived(self):
        return [number(key) for key, _ in self.target.received]

    def run_with_operator(self):
        while (finish := self.run()).state == "IN_DOUBT":
            for key in self.kept.intents:
                self.answer(key, "done" if number(key) in self.arrived else "not_done")
        return finish


class Draining(Sending, HandedBack):
    def _checkpoint(self, item):
        self._issued(item)
        super()._checkpoint(item)


def number(key):
    return int(key.rpartition("/")[2])


def after_request(n):
    def crashes(point, item):
        return (
            point == "after" and isinstance(item, PerformRequest) and item.request.body == {"n": n}
        )

    return crashes


@pytest.mark.parametrize("crashed_at", [0, 9, 70])
def test_by_default_a_crash_leaves_one_request_in_doubt(crashed_at):
    run = Sending(count=100, limits=Limits(), crash=after_request(crashed_at))
    assert run.run().state == "IN_DOUBT"
    assert list(map(number, run.kept.intents)) == [crashed_at]
    assert run.arrived == list(range(100))


@pytest.mark.parametrize(
    ("fields", "limit", "largest"),
    [
        ("", None, 1),
        (f"verify: {{{DONE_IF}}}", None, 1),
        (VERIFY, None, 32),
        (VERIFY, 1, 1),
        (f"{VERIFY}, intents_per_commit: 1", None, 1),
        ("", 32, 32),
        ("intents_per_commit: 5", None, 5),
        ("intents_per_commit: 5", 3, 3),
        ("intents_per_commit: 1", 32, 1),
    ],
)
def test_sharing_needs_a_conclusive_verify_or_a_setting(fields, limit, largest):
    limits = Limits(intents_per_commit_max=limit)
    run = Sending(f"{{id: tell, type: target.tell, {fields}}}", 100, 80, limits=limits)
    assert run.run().state == "COMPLETED"
    assert max(run.groups) == largest


def test_verify_resolves_a_group_in_order_after_any_two_crashes():
    for point in range(80):
        run = Sending(VERIFIED, limits=Limits(), crash=at_points([point, point + 1 + point % 23]))
        assert run.run().state == "COMPLETED"
        assert run.arrived == list(range(COUNT))


def test_verify_resolves_a_group_after_a_hand_back():
    for event in range(1, 36):
        run = Draining(VERIFIED, limits=Limits(), leaves={event}, seed=event)
        assert run.run().state == "COMPLETED"
        assert run.arrived == list(range(COUNT))


def test_a_failed_step_leaves_no_unsent_request_of_a_group_in_doubt():
    strict = f"{{id: tell, type: target.tell, on_error: fail, {VERIFY}}}"
    run = Sending(strict, limits=Limits(), crash=after_request(9), failing={10: ErrorClass.DATA})
    assert run.run().state == "FAILED"
    assert not run.kept.intents
    assert run.arrived == list(range(10))


@pytest.mark.parametrize(("count", "largest"), [(7, 4), (1_000, 32), (1_001, 32)])
def test_a_list_of_any_length_shares_commits(count, largest):
    run = Sending(count=count, batch_rows=Limits().batch_rows)
    assert run.run().state == "COMPLETED"
    assert run.arrived == list(range(count))
    assert (max(run.groups), sum(run.groups)) == (largest, count)


@pytest.mark.parametrize(("latency_ms", "largest"), [(10, 5), (26, 1), (200, 1)])
def test_a_slower_target_gets_smaller_groups(latency_ms, largest):
    run = Sending()
    run.latency_ms = latency_ms
    run.run()
    assert max(run.groups) == largest


@pytest.mark.parametrize("limit", ["intents_per_commit_max", "intents_open_per_execution_max"])
@pytest.mark.parametrize("value", [1, 3])
def test_limits_bound_a_group(limit, value):
    run = Sending(limits=Limits(**{"intents_per_commit_max": 32, limit: value}))
    run.run()
    assert max(run.groups) == value


@pytest.mark.parametrize(
    "fields",
    [
        "output: replace",
        "effect_key: '\"e1/tell/\" & n'",
        "undo: [{id: back, type: target.put}]",
    ],
)
def test_a_step_that_needs_each_outcome_commits_each_intent(fields):
    run = Sending(f"{{id: tell, type: target.tell, {fields}}}, {{id: m, type: map, to: {{n: n}}}}")
    assert run.run().state == "COMPLETED"
    assert max(run.groups) == 1


@pytest.mark.parametrize(
    ("on_error", "error_class", "state", "missing", "in_doubt"),
    [
        ("fail", ErrorClass.DATA, "FAILED", range(9, COUNT), []),
        ("dead_letter", ErrorClass.DATA, "COMPLETED", [9], []),
        ("fail", ErrorClass.TRANSIENT_DEFINITE, "COMPLETED", [], []),
        ("fail", ErrorClass.TRANSIENT_UNKNOWN, "IN_DOUBT", [9], [9]),
    ],
)
def test_a_failure_affects_no_other_intent(on_error, error_class, state, missing, in_doubt):
    run = Sending(
        f"{{id: tell, type: target.tell, on_error: {on_error}}}", failing={9: error_class}
    )
    assert run.run().state == state
    assert run.arrived == [n for n in range(COUNT) if n not in missing]
    assert list(map(number, run.kept.intents)) == in_doubt


def test_every_request_in_doubt_can_be_shown():
    run = Sending(crash=after_request(9))
    with pytest.raises(Crashed):
        run.attempt()
    for _ in range(2):
        shown = positions.requests(run.kept.position, run.kept.blobs)
        assert [shown[key].body["n"] for key in run.kept.intents] == list(range(7, 15))
        assert run.run().state == "IN_DOUBT"


@pytest.mark.parametrize(
    "steps",
    [
        TELL,
        "{id: tell, type: target.tell, when: n % 3 > 0}",
        f"{{id: d, type: decision, if: n >= 0, then: [{TELL}, {{id: s, type: sort, by: n}}]}}",
    ],
)
def test_each_request_arrives_once_after_any_two_crashes(steps):
    undisturbed = Sending(steps)
    result = undisturbed.run().documents
    assert max(undisturbed.groups) > 4
    for point in range(80):
        run = Sending(steps, crash=at_points([point, point + 1 + point % 7]))
        assert run.run_with_operator().documents == result
        assert sorted(run.arrived) == undisturbed.arrived


def test_each_request_arrives_once_after_a_hand_back():
    for event in range(1, 36):
        run = Draining(leaves={event}, seed=event)
        assert run.run_with_operator().state == "COMPLETED"
        assert sorted(run.arrived) == list(range(COUNT))


@pytest.mark.parametrize("steps", [TELL, VERIFIED])
def test_a_cancellation_does_not_hide_the_requests_of_a_lost_owner(steps):
    run = Sending(steps, crash=after_request(9))
    with pytest.raises(Crashed):
        run.attempt()
    run.is_cancelled = True
    assert run.run().state == "IN_DOUBT"
    assert run.run_with_operator().state == "CANCELLED"
    assert run.arrived == list(range(10))


def test_groups_continue_while_earlier_requests_are_in_doubt():
    run = Sending(count=100)
    for n in (9, 20):
        run.crash = after_request(n)
        with pytest.raises(Crashed):
            run.attempt()
    run.groups.clear()
    assert run.run().state == "IN_DOUBT"
    assert max(run.groups) > 8
