"""Executions through the runner, against a node's side in memory."""

import asyncio
import gc
import weakref

import pytest

from molecule.config import Limits
from molecule.model.codec import payload
from molecule.model.document import DocumentRef, Stored
from molecule.rpc import error_codec
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts import runner
from molecule.worker.steps import step_executor
from tests.fakes import node_side
from tests.fakes.executions import a_process, documents
from tests.fakes.node_side import NodeSide, OwnerDied, Owners
from tests.fakes.target import Target
from tests.unit.engine.test_ten_steps import EFFECTS, ONCE, TEN

LATE = """
steps:
  - id: late
    type: decision
    if: minutes > 15
    then: [{id: store, type: target.put}, {id: tell, type: target.tell}]
"""
TELL = "steps: [{id: tell, type: target.tell}]"


def owners(steps: str, *values: object, node: NodeSide | None = None) -> Owners:
    return Owners(a_process(steps), documents(*values), node or NodeSide())


async def test_an_execution_without_effects_commits_once() -> None:
    found = owners(LATE, {"minutes": 3})
    ended = await found.run()
    assert (ended.state, found.node.words) == ("COMPLETED", 1)
    assert [document.value for document in found.node.results()] == [{"minutes": 3}]


async def test_a_late_flight_costs_one_commit_and_the_completion() -> None:
    found = owners(LATE, {"minutes": 42})
    ended = await found.run()
    assert (ended.state, found.node.words) == ("COMPLETED", 2)
    assert found.target.keys() == ["e1/late/store/0", "e1/late/tell/0"]
    assert found.node.steps == ["late", "late/store", "late/tell"]


@pytest.mark.parametrize(
    "steps",
    [
        "steps: [{id: copy, type: map, to: {late: minutes}}]",
        LATE,
        (
            "steps: [{id: each, type: foreach, concurrency: 5, "
            "steps: [{id: tell, type: target.tell}]}]"
        ),
    ],
    ids=["local", "effects", "concurrent"],
)
async def test_finished_attempts_are_freed_without_the_garbage_collector(
    steps: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    alive = weakref.WeakSet()
    created = []

    def track(owner, name):
        class_ = getattr(owner, name)

        def create(*args):
            instance = class_(*args)
            alive.add(instance)
            created.append(name)
            return instance

        monkeypatch.setattr(owner, name, create)

    track(node_side, "ExecutionRunner")
    track(runner, "Interpreter")
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        for _ in range(5):
            ended = await owners(steps, {"minutes": 42}, {"minutes": 43}).run()
            assert ended.state == "COMPLETED"
        await asyncio.sleep(0)
        assert (len(created), len(alive)) == (10, 0)
    finally:
        if was_enabled:
            gc.enable()


async def test_concurrent_documents_share_commits() -> None:
    found = owners(
        "steps: [{id: each, type: foreach, concurrency: 5, "
        "steps: [{id: tell, type: target.tell}]}]",
        *range(20),
    )
    await found.run()
    assert found.target.step_counts() == {"each/tell": 20}
    assert found.node.words < 20


async def test_large_documents_are_stored_before_the_commit_that_references_them() -> None:
    large = {"text": "x" * 50_000}
    found = owners(LATE.replace("minutes > 15", "true"), large)
    await found.run()
    assert found.node.store
    assert found.node.results()[0].value == large


async def test_a_position_that_was_stored_is_fetched_again() -> None:
    died = False

    def after(message: w.FromWorker) -> None:
        nonlocal died
        if message.HasField("word") and not died:
            died = True
            raise OwnerDied

    found = owners(LATE.replace("minutes > 15", "true"), {"text": "x" * 50_000})
    found.node.after = after
    ended = await found.run()
    # It died between intent and send, and there is no verify.
    assert ended.state == "IN_DOUBT"


@pytest.mark.parametrize("code", ["stale_token", "unknown_execution"])
async def test_a_commit_refused_for_its_fencing_token_stops_the_attempt_silently(code: str) -> None:
    node = NodeSide(answers=[w.CallAnswer(done=True, outcomes=[w.WordOutcome(code=code)])])
    found = owners(TELL, 1, node=node)
    await found.attempt()
    assert found.target.received == []
    assert (node.words, node.ended) == (0, None)


@pytest.mark.parametrize("code", ["outcome_unknown", "internal"])
async def test_a_commit_with_an_unknown_outcome_is_retried(code: str) -> None:
    kind = error_codec.classes_by_code()[code]
    unsure = w.CallAnswer(code=code, definite=kind.definite)
    found = owners(TELL, 1, node=NodeSide(answers=[unsure]))
    ended = await found.run()
    assert ended.state == "COMPLETED"
    assert found.target.keys() == ["e1/tell/0"]


async def test_a_commit_refused_for_another_reason_fails_the_execution() -> None:
    refused = w.CallAnswer(done=True, outcomes=[w.WordOutcome(code="limit", message="too many")])
    found = owners(TELL, 1, node=NodeSide(answers=[refused]))
    ended = await found.run()
    assert (ended.state, ended.error_code) == ("FAILED", "word_refused")
    assert found.target.received == []


async def test_without_a_lease_nothing_is_sent() -> None:
    found = owners(TELL, 1)
    found.lease.is_over = True
    await found.attempt()
    assert found.target.received == []
    assert found.node.ended is None


async def test_without_a_lease_no_concurrent_request_is_sent() -> None:
    found = owners(
        "steps: [{id: each, type: foreach, concurrency: 5, steps: [{id: put, type: target.put}]}]",
        *range(9),
    )
    found.lease.is_over = True
    await found.attempt()
    assert found.target.received == []
    assert found.node.ended is None


async def test_a_careful_attempt_reports_the_start_and_end_of_each_step() -> None:
    found = owners(LATE, {"minutes": 42})
    found.is_careful = True
    await found.run()
    assert found.reported_steps[:4] == ["reading", "", "late", ""]
    assert set(found.reported_steps) == {"reading", "late", "late/store", "late/tell", ""}


async def test_an_attempt_after_a_lost_node_is_not_slowed_down() -> None:
    found = owners(LATE, {"minutes": 42})
    found.attempt_number = 2
    await found.run()
    assert found.reported_steps == []


async def test_a_stopped_execution_sends_nothing_more() -> None:
    found = owners(TELL, 1)
    started, found.node.hold = asyncio.Event(), asyncio.Event()
    found.node.before = lambda _message: started.set()
    running = asyncio.ensure_future(found.attempt())
    await started.wait()
    running.cancel()
    found.node.hold.set()
    with pytest.raises(asyncio.CancelledError):
        await running
    assert found.target.received == []


async def test_between_the_loss_of_its_token_and_the_end_of_its_task_nothing_is_sent() -> None:
    found = owners(TELL, 1)
    found.node.after = lambda _message: found.stop()
    await found.attempt()
    assert list(found.node.intents) == ["e1/tell/0"], "it was about to be sent"
    assert found.target.received == []
    assert found.node.ended is None


async def test_an_execution_that_tries_another_one_again_has_its_effect_keys() -> None:
    found = owners(LATE, {"minutes": 42})
    found.origin = "e0"
    await found.run()
    assert found.target.keys() == ["e0/late/store/0", "e0/late/tell/0"]


async def test_an_unreadable_input_fails_the_execution() -> None:
    found = owners(TELL, 1)
    found.input = b"no"
    ended = await found.run()
    assert (ended.state, ended.error_code) == ("FAILED", "invalid_input")


async def test_failed_documents_are_committed_as_dead_letters() -> None:
    found = owners("steps: [{id: bad, type: raise, code: X, on_error: dead_letter}]", {"n": 1})
    ended = await found.run()
    assert ended.state == "COMPLETED"
    assert [(d.document, d.step, d.error_code) for d in found.node.dead_letters] == [
        ("0", "bad", "X")
    ]


async def test_dead_letters_that_are_too_much_for_an_entry_are_stored() -> None:
    values = [{"text": "x" * 10_000} for _ in range(500)]
    steps = "steps: [{id: bad, type: raise, code: X, on_error: dead_letter}]"
    found = owners(steps, *values)
    recorded: list[int] = []
    found.node.before = lambda message: recorded.append(message.ByteSize())
    await found.run()
    kinds = [one.payload.WhichOneof("body") for one in found.node.dead_letters]
    assert len(kinds) == 500
    assert max(recorded) < Limits().entry_bytes_max


async def test_ten_steps_with_the_owner_killed_at_every_message() -> None:
    process = a_process(TEN)
    number = 0
    while True:
        passed = 0
        died = False

        def point(message: w.FromWorker, limit: int = number) -> None:
            nonlocal passed, died
            del message
            passed += 1
            if passed == limit + 1 and not died:
                died = True
                raise OwnerDied

        target = Target()
        node = NodeSide(before=point, after=point)
        found = Owners(process, documents({"n": 1}), node, target=target, limits=Limits())
        ended = await found.run()
        assert ended.state == "COMPLETED", number
        counts = target.step_counts()
        assert all(counts[step] == 1 for step in ONCE), (number, counts)
        assert all(1 <= counts[step] <= 2 for step in EFFECTS), (number, counts)
        if not died:
            break
        number += 1
    assert number > 10


MANY = "steps: [{id: each, type: foreach, concurrency: 3, steps: [{id: tell, type: target.tell}]}]"


async def drained(found: Owners, *, at: int, at_once: bool = False) -> None:
    """Run one owner, and ask it to hand back while its n-th word is under way."""
    words = 0

    def asking(message: w.FromWorker) -> None:
        nonlocal words
        words += message.HasField("word")
        if message.HasField("word") and words == at:
            found.hand_back(at_once=at_once)

    found.node.before = asking
    try:
        await found.attempt()
    finally:
        found.node.before = lambda _message: None


@pytest.mark.parametrize("steps", [TEN, MANY, TELL], ids=["ten", "many", "one"])
@pytest.mark.parametrize("at", range(1, 9))
async def test_an_execution_drained_at_any_commit_leaves_no_effect_in_doubt(
    steps: str, at: int
) -> None:
    found = owners(steps, *({"n": number} for number in range(6)))
    await drained(found, at=at)
    assert found.node.ended is not None
    if found.node.ended.state == "PENDING":
        assert found.node.ended.reason == "drained"
        assert all(how for _, how in found.node.intents.values())
    ended = await found.run()
    assert ended.state == "COMPLETED"
    assert len(set(found.target.keys())) == len(found.target.keys())


async def test_an_execution_handed_back_begins_nothing_more() -> None:
    found = owners(TEN, {"n": 1})
    await drained(found, at=1)
    assert found.node.ended is not None
    assert found.node.ended.state == "PENDING"
    # Only what was announced to the cluster before, and what had left already.
    assert len(found.target.received) < len(EFFECTS) / 2


async def test_an_execution_that_must_stop_at_once_says_so_in_the_middle_of_a_request() -> None:
    found = owners(TELL, 1)
    found.target.hold = asyncio.Event()
    running = asyncio.ensure_future(found.attempt())
    await found.target.reached.wait()
    found.hand_back(at_once=True)
    await running
    assert found.node.ended is not None
    assert found.node.ended.state == "PENDING"
    # Whether it arrived is not known: the next owner must ask.
    assert [how for _, how in found.node.intents.values()] == [""]


async def test_a_long_wait_ends_the_attempt_with_its_instant() -> None:
    found = owners("steps: [{id: rest, type: wait, until: due}]", {"due": 1_700_000_060_000})
    await found.attempt()
    ended = found.node.ended
    assert ended is not None
    assert (ended.state, ended.reason, ended.step) == ("WAITING", "timer", "rest")
    assert (ended.wait_until_ms, ended.until_released) == (1_700_000_060_000, False)
    found.now_ms = 1_700_000_060_000
    assert (await found.run()).state == "COMPLETED"
    assert found.attempts == 2


async def test_an_await_says_its_signal_and_a_later_owner_is_given_it() -> None:
    found = owners(
        "steps: [{id: answer, type: await, signal: go, correlation: no}, "
        "{id: tell, type: target.tell}]",
        {"no": "7"},
    )
    await found.attempt()
    ended = found.node.ended
    assert ended is not None
    assert [(one.name, one.correlation) for one in ended.awaited] == [("go", "7")]
    content = payload.encode_value({"by": "ann"})
    large = payload.encode_value({"large": "x" * 50_000})
    found.node.signals = [
        w.SignalArrived(id="s1", name="go", correlation="8", payload=c.Payload(inline=content)),
        w.SignalArrived(
            id="s2", name="go", correlation="7", payload=c.Payload(stored=found.node.keep(large))
        ),
    ]
    assert (await found.run()).state == "COMPLETED"
    assert found.node.results()[0].value == {"large": "x" * 50_000}
    assert [signal.id for signal in found.node.signals] == ["s1"]


async def test_a_refused_commit_with_pending_compensation_ends_as_compensation_failed() -> None:
    steps = "steps: [{id: tell, type: target.tell, undo: [{id: un, type: target.put}]}, %s]"
    refused = w.CallAnswer(done=True, outcomes=[w.WordOutcome(code="limit", message="too many")])
    found = owners(steps % "{id: more, type: target.tell}", 1)
    for result in ("COMPENSATION_FAILED", "FAILED"):
        found.node.undo = "registered" if result != "FAILED" else ""
        found.node.answers = [refused]
        ended = await found.run()
        assert (ended.state, ended.error_code) == (result, "word_refused")


async def test_many_short_steps_let_others_have_their_turn(monkeypatch: pytest.MonkeyPatch) -> None:
    """The renewal of the lease among them: without it the worker ends, and all that it has."""
    monkeypatch.setattr(runner, "_TURN_S", 0)
    monkeypatch.setattr(
        step_executor, "_SLOW_S", 1_000
    )  # else a busy machine sends them to a thread
    steps = "steps: [{id: each, type: foreach, steps: [{id: a, type: map, to: {x: n}}]}]"
    found = owners(steps, *({"n": n} for n in range(50)))
    turns = 0

    async def others() -> None:
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    beside = asyncio.ensure_future(others())
    assert (await found.run()).state == "COMPLETED"
    beside.cancel()
    assert turns > 50


async def test_a_dead_letter_keeps_its_large_file() -> None:
    stored = Stored("big.csv", [DocumentRef("ab" * 32, 9)])
    found = owners("steps: [{id: bad, type: raise, code: X, on_error: dead_letter}]", stored)
    await found.run()
    (letter,) = found.node.dead_letters
    assert [part.digest for part in letter.payload.refers_to] == ["ab" * 32]
    assert payload.decode_documents(letter.payload.inline)[0].value == stored
