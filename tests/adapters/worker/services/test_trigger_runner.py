"""What a running trigger may ask of the cluster."""

import pytest

from molecule.component.triggering import BadRecord, GroupRecord, TriggerSubmission
from molecule.config import Limits
from molecule.model import instants
from molecule.model.codec import payload
from molecule.model.errors import NotFound
from molecule.model.naming.ids import DocumentId
from molecule.model.types.exact_number import SpelledFloat
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services
from molecule.worker.node_client.cluster_clock import ClusterClock
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.services import trigger_runner
from molecule.worker.services.trigger_runner import TriggerRefused, TriggerRunner
from molecule.worker.steps.step_executor import StepExecutor
from tests.fakes.executions import a_process, documents
from tests.fakes.node_side import HeldLease, OnePackage
from tests.fakes.target import Target


class Heard:
    """Answers with what it was given, then with success; remembers what was said."""

    def __init__(self, *answers: w.CallAnswer) -> None:
        self.said: list[w.FromWorker] = []
        self._answers = list(answers)

    async def call(self, message: w.FromWorker) -> w.CallAnswer:
        self.said.append(message)
        if self._answers:
            return self._answers.pop(0)
        if message.HasField("document_put"):
            answer = w.CallAnswer(done=True)
            answer.reference.digest = "d1"
            return answer
        return w.CallAnswer(done=True, group=w.GroupState(known=True, through=7, open=2))


def a_trigger(heard: Heard, limits: Limits | None = None) -> TriggerRunner:
    order = w.RunTrigger(environment="test", process="story", version="v1", token=4)
    process = a_process("steps: [{id: a, type: log, message: x}]")
    packages = OnePackage(process, Target())
    services = Services(
        heard,
        HeldLease(),
        ClusterClock(),
        packages,
        StepExecutor(),
        limits or Limits(),
        settle_ms=10,
    )
    return TriggerRunner(order, services)


def submissions(number: int, value: object = 1) -> list[TriggerSubmission]:
    return [TriggerSubmission(documents(value), f"key-{at}", came_at_ms=at) for at in range(number)]


GROUP = GroupRecord("g1", "flights.csv", through=3, closed=True)


async def test_submissions_and_progress_go_in_one_message() -> None:
    heard = Heard()
    await a_trigger(heard).submit(submissions(2), GROUP)
    (message,) = heard.said
    asked = message.trigger_submit
    assert [one.idempotency_key for one in asked.submissions] == ["key-0", "key-1"]
    assert [one.came_at_ms for one in asked.submissions] == [0, 1]
    assert {one.trigger_token for one in asked.submissions} == {4}
    assert {one.version for one in asked.submissions} == {"v1"}, "that of its assignment"
    assert {one.group for one in asked.submissions} == {"g1"}
    assert (asked.group.through, asked.group.closed, asked.group.trigger_token) == (3, True, 4)


async def test_no_instant_that_a_sender_claims_ends_the_trigger() -> None:
    heard = Heard()
    claimed = [
        TriggerSubmission(documents(1), str(at), came_at_ms=at, names_event=at < 0)
        for at in (2**64 - 1, -1)
    ]
    await a_trigger(heard).submit(claimed)
    result = heard.said[0].trigger_submit.submissions
    assert [(one.came_at_ms, one.names_event) for one in result] == [
        (instants.MS_MAX, False),
        (0, True),
    ]


async def test_the_same_documents_have_the_same_body_digest() -> None:
    heard = Heard()
    trigger = a_trigger(heard)
    await trigger.submit(submissions(1))
    await trigger.submit(submissions(1))
    first, second = (message.trigger_submit.submissions[0] for message in heard.said)
    assert first.body_digest == second.body_digest != ""


async def test_many_submissions_go_in_parts_and_the_progress_with_the_last() -> None:
    heard = Heard()
    limits = Limits().model_copy(update={"entry_commands_gathered_max": 2})
    await a_trigger(heard, limits).submit(submissions(5), GROUP)
    parts = [message.trigger_submit for message in heard.said]
    assert [len(part.submissions) for part in parts] == [2, 2, 1]
    assert [part.HasField("group") for part in parts] == [False, False, True]


async def test_records_that_grow_when_they_are_read_go_in_parts_that_fit_into_an_entry() -> None:
    heard = Heard()
    limits = Limits()
    # Names of columns are in every record: a line of 1 KB becomes 10 KB.
    await a_trigger(heard, limits).submit(submissions(1_000, "x" * 10_000), GROUP)
    parts = [message.trigger_submit for message in heard.said]
    assert sum(len(part.submissions) for part in parts) == 1_000
    assert max(part.ByteSize() for part in parts) < limits.entry_bytes_max
    assert [part.HasField("group") for part in parts].index(True) == len(parts) - 1


async def test_progress_alone_can_be_recorded_with_bad_records() -> None:
    heard = Heard()
    facts = {"name": "amqp", "message": {"id": "m1"}}
    bad = BadRecord(DocumentId("r1"), "flights.csv:9", "no number", {"raw": "x"}, facts=facts)
    group = GroupRecord("g1", "flights.csv", 3, closed=False, rejected=1, bad_records=(bad,))
    await a_trigger(heard).submit((), group)
    (kept,) = heard.said[0].trigger_submit.group.bad_records
    assert (kept.document, kept.error) == ("r1", "flights.csv:9: no number")
    (document,) = payload.decode_documents(kept.payload.inline)
    assert document.properties == {"place": "flights.csv:9", "trigger": facts}


async def test_large_input_is_stored_first() -> None:
    heard = Heard()
    await a_trigger(heard).submit(submissions(1, "x" * 50_000))
    kinds = [message.WhichOneof("kind") for message in heard.said]
    assert kinds == ["document_put", "trigger_submit"]
    assert heard.said[1].trigger_submit.submissions[0].input.stored.digest == "d1"


async def test_input_that_no_node_takes_is_refused_before_it_is_sent() -> None:
    heard = Heard()
    limits = Limits().model_copy(update={"document_bytes_max": 40_000})
    with pytest.raises(TriggerRefused, match="document_bytes_max"):
        await a_trigger(heard, limits).submit(submissions(1, "x" * 50_000))
    assert heard.said == []


async def test_a_submit_is_retried_while_there_is_no_leader() -> None:
    heard = Heard(w.CallAnswer(code="no_leader", definite=True))
    await a_trigger(heard).submit(submissions(1))
    assert len(heard.said) == 2


async def test_submit_returns_the_duplicates_that_failed_or_were_cancelled() -> None:
    states = {"e1": "", "e2": "FAILED", "e3": "COMPLETED", "e4": "PENDING", "e5": "CANCELLED"}
    result = [
        w.WordOutcome(applied=True, execution=at, answer=state) for at, state in states.items()
    ]
    heard = Heard(w.CallAnswer(done=True, outcomes=result))
    trigger = a_trigger(heard)
    assert await trigger.submit(submissions(5)) == ["e2", "e5"]
    health = trigger.health.snapshot()
    assert (health.duplicates, health.duplicate) == (4, "an event, which repeats execution e5")


def test_gaps_add_up_and_outlast_a_later_warning() -> None:
    trigger = a_trigger(Heard())
    for gap in ("offsets 1 to 5", "offsets 11 to 15", "offsets 11 to 15"):
        trigger.report_gap(gap, 5)
    assert trigger.health.snapshot().warning == "offsets 11 to 15"
    trigger.report_warning("another")
    health = trigger.health.snapshot()
    assert (health.gap, health.gap_messages) == ("offsets 11 to 15", 10)


def outcomes(*codes: str) -> w.CallAnswer:
    """Applied where there is no code."""
    result = [w.WordOutcome(applied=not code, code=code) for code in codes]
    return w.CallAnswer(done=True, outcomes=result)


def records(number: int) -> list[TriggerSubmission]:
    return [TriggerSubmission(documents(1), f"key-{at}", through=at + 1) for at in range(number)]


def told(heard: Heard) -> list[tuple[list[str], int, list[str], int]]:
    """What each message said: keys, how far the group is read, its bad records, how many so far."""
    found = []
    for message in heard.said:
        asked = message.trigger_submit
        keys = [one.idempotency_key for one in asked.submissions]
        bad = [one.document for one in asked.group.bad_records]
        found.append((keys, asked.group.through, bad, asked.group.rejected))
    return found


async def test_only_submissions_refused_as_overloaded_are_retried(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The rest may have ended, and its keys be forgotten, before there is room."""
    monkeypatch.setattr(trigger_runner, "_PAUSE_S", 0)
    heard = Heard(outcomes("", "overloaded", "overloaded", "overloaded"))
    await a_trigger(heard).submit(records(3), GROUP)
    assert told(heard) == [
        (["key-0", "key-1", "key-2"], 3, [], 0),
        # A successor must not say again what was accepted, either.
        ([], 1, [], 0),
        (["key-1", "key-2"], 3, [], 0),
    ]
    assert [one.trigger_submit.group.closed for one in heard.said] == [True, False, True]


async def test_each_part_records_how_far_it_goes_with_the_bad_records_up_to_there() -> None:
    heard = Heard()
    limits = Limits().model_copy(update={"entry_commands_gathered_max": 2})
    bad = [BadRecord(DocumentId(str(at)), "", "", None, number=at) for at in (1, 5)]
    group = GroupRecord("g1", "f", 6, closed=True, rejected=3, bad_records=tuple(bad))
    good = [TriggerSubmission(documents(1), f"key-{at}", through=at + 1) for at in (0, 2, 3, 4)]
    await a_trigger(heard, limits).submit(good, group)
    assert told(heard) == [
        (["key-0", "key-2"], 3, ["1"], 2),
        (["key-3", "key-4"], 6, ["5"], 3),
    ]


async def test_documents_that_wait_for_room_for_long_are_put_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """What nothing refers to is let go after an hour, and the entry would name what is gone."""
    monkeypatch.setattr(trigger_runner, "_PAUSE_S", 0)
    full = w.CallAnswer(code="storage_full", definite=True)
    put = w.CallAnswer(done=True, reference=c.DocumentRef(digest="d1"))
    heard = Heard(put, full, put, outcomes("overloaded"))
    trigger = a_trigger(heard)
    # The first try is at once, the others are an hour later.
    trigger._now_s = iter([0.0, 0.0, *[3_600.0] * 9]).__next__
    await trigger.submit(submissions(1, "x" * 50_000))
    kinds = [message.WhichOneof("kind") for message in heard.said]
    assert kinds == ["document_put", "trigger_submit"] * 2 + ["trigger_submit"]


async def test_a_trigger_that_was_moved_ends_here() -> None:
    moved = w.CallAnswer(done=True, outcomes=[w.WordOutcome(code="stale_token")])
    trigger = a_trigger(Heard(moved))
    begun = 0

    async def run_once() -> None:
        nonlocal begun
        begun += 1
        await trigger.submit(submissions(1))

    trigger._run_once = run_once  # type: ignore[method-assign]
    await trigger.run()
    assert begun == 1


async def test_a_moved_trigger_is_fenced() -> None:
    moved = w.CallAnswer(done=True, outcomes=[w.WordOutcome(code="stale_token")])
    with pytest.raises(Fenced):
        await a_trigger(Heard(moved)).submit(submissions(1))


async def test_another_refusal_is_told() -> None:
    refused = w.CallAnswer(code="limit_exceeded", message="too many", definite=True)
    with pytest.raises(TriggerRefused, match="too many"):
        await a_trigger(Heard(refused)).submit(submissions(1))


async def test_a_refusal_counts_as_a_failure_even_if_the_trigger_ignores_it() -> None:
    refused = w.CallAnswer(code="limit_exceeded", message="too many", definite=True)
    trigger = a_trigger(Heard(refused))
    with pytest.raises(TriggerRefused):
        await trigger.submit(submissions(1))
    await trigger.submit((), GROUP)
    await trigger.wait(0)
    result = trigger.health.snapshot()
    assert (result.failures, result.error, result.succeeded_at_ms) == (
        1,
        "limit_exceeded: too many",
        0,
    )


@pytest.mark.parametrize("round_", ["submits", "waits"])
async def test_an_accepted_submission_or_a_full_iteration_counts_as_success(round_: str) -> None:
    trigger = a_trigger(Heard())
    trigger._clock.update(1_000)
    trigger.health.record_failure(OSError(), "no such folder", now_ms=1)
    trigger.health.record_restart()
    await (trigger.submit(submissions(1)) if round_ == "submits" else trigger.wait(0))
    result = trigger.health.snapshot()
    assert (result.failures, result.error) == (0, "no such folder")
    assert result.succeeded_at_ms >= 1_000


@pytest.mark.parametrize(
    ("error", "told"),
    [
        (NotFound("no such folder"), "no such folder"),
        (ValueError("a fault"), "a fault"),
        # Bytes that a library kept in a text: this ended the whole worker.
        (NotFound(b"f\xfcr".decode(errors="surrogateescape")), r"f\udcfcr"),
    ],
)
async def test_each_failure_of_a_trigger_is_counted_and_it_begins_again(
    error: Exception, told: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(trigger_runner, "_RESTART_S", 0)
    trigger = a_trigger(Heard())
    begun = 0

    async def run_once() -> None:
        nonlocal begun
        begun += 1
        if begun <= 3:
            # A new one each time, as a real failure is.
            raise type(error)(*error.args)

    trigger._run_once = run_once  # type: ignore[method-assign]
    await trigger.run()
    assert (trigger.health.snapshot().failures, trigger.health.snapshot().error) == (3, told)


async def test_without_a_lease_nothing_is_submitted() -> None:
    heard = Heard()
    trigger = a_trigger(heard)
    trigger._lease.is_over = True  # type: ignore[attr-defined]
    with pytest.raises(Fenced):
        await trigger.submit(submissions(1))
    assert heard.said == []


async def test_the_progress_of_a_group_is_asked() -> None:
    progress = await a_trigger(Heard()).group("g1")
    assert (progress.known, progress.through, progress.open) == (True, 7, 2)


async def test_a_group_is_settled_under_the_fencing_token_of_its_trigger() -> None:
    heard = Heard()
    await a_trigger(heard).settle_group("g1")
    result = heard.said[0].word.commands[0].settle_group
    assert (result.group, result.trigger_token) == ("g1", 4)


async def test_field_order_does_not_change_the_digest_of_a_submission() -> None:
    heard = Heard()
    for value in ({"a": 2.5, "z": 1}, {"z": 1, "a": SpelledFloat("2.50")}):
        await a_trigger(heard).submit(submissions(1, value), GROUP)
    sent = [message.trigger_submit.submissions[0] for message in heard.said]
    values = [payload.decode_documents(one.input.inline)[0].value for one in sent]
    assert list(map(list, values)) == [["a", "z"], ["z", "a"]]
    assert sent[0].body_digest == sent[1].body_digest


@pytest.mark.parametrize("is_read", [False, True])
async def test_a_trigger_learns_of_a_commit_only_when_the_standby_has_it(monkeypatch, is_read):
    monkeypatch.setattr(trigger_runner, "_PAUSE_S", 0)
    held = {"group": w.GroupState(standby_index=9)} if is_read else {"standby_index": 9}
    heard = Heard(
        w.CallAnswer(done=True, **held),
        w.CallAnswer(done=True, standby=w.StandbyAnswer(stored=False)),
        w.CallAnswer(code="no_leader"),
        w.CallAnswer(done=True, standby=w.StandbyAnswer(stored=True)),
    )
    trigger = a_trigger(heard)
    await (trigger.group("g1") if is_read else trigger.submit(submissions(1)))
    assert [message.standby_ask.input_index for message in heard.said] == [0, 9, 9, 9]
