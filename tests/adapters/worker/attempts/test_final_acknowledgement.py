"""A stopped execution waits for its requests in flight before its final acknowledgement."""

import asyncio

import pytest

from molecule.component.contract import CallContext, Request
from molecule.config import Limits
from molecule.model.effect import ErrorClass
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.worker.test_execution_host import NodeEnd, Working, is_word, run_order
from tests.fakes.executions import a_process
from tests.fakes.node_side import OnePackage
from tests.fakes.target import Target

TWO = "steps: [{id: slow, type: target.put}, {id: next, type: target.put}]"
BESIDE = """
steps:
  - id: both
    type: parallel
    paths:
      first: [{id: slow, type: target.tell}]
      second: [{id: next, type: target.tell}, {id: last, type: target.tell}]
"""
STOP = w.StopExecution(execution="e1", token=1, key_waits=True)
LAST_WORD = c.EndAttempt(execution="e1", token=1, state="PENDING", reason="stopped")


class SlowTarget(Target):
    """Answers what the step `slow` sends when `answers` is set, everything else at once."""

    def __init__(self) -> None:
        super().__init__()
        self.answers = asyncio.Event()

    def take(self, request: Request, call: CallContext) -> None:
        super().take(request, call)
        self.hold = self.answers if "slow" in call.effect_key else None


def working(steps: str, target: Target, limits: Limits | None = None) -> Working:
    return Working(OnePackage(a_process(steps), target), limits)


async def obeyed(node: NodeEnd, number: int) -> None:
    """Every order before this call was obeyed."""
    node.order(request=w.WorkerRequest(number=number, door=w.EvaluateDoor(version="none")))
    await node.heard(lambda message: message.reply.number == number)


def words(node: NodeEnd) -> list[c.Command]:
    return [
        command for message in node.said if is_word(message) for command in message.word.commands
    ]


def answer(node: NodeEnd, message: w.FromWorker, outcome: w.WordOutcome) -> None:
    """Each command of this word came to that."""
    node.said.remove(message)
    outcomes = [outcome for _ in message.word.commands]
    node.order(answer=w.CallAnswer(number=message.number, done=True, outcomes=outcomes))


def ends(message: w.FromWorker) -> bool:
    return is_word(message) and message.word.commands[-1].HasField("end_attempt")


async def test_a_request_in_flight_finishes_before_the_final_acknowledgement() -> None:
    target = SlowTarget()
    async with asyncio.timeout(60), working(TWO, target) as node:
        node.order(lease=w.LeaseRenewal(until_boottime_us=10**15))
        node.order(run=run_order("v"))
        await target.reached.wait()
        node.order(stop=STOP)
        node.order(stop=STOP)
        await obeyed(node, 9)
        assert words(node) == []
        target.answers.set()
        await node.heard(ends)
        assert [command.end_attempt for command in words(node)] == [LAST_WORD]
        assert target.keys() == ["e1/slow/0"]


async def test_a_stale_write_on_another_path_does_not_cancel_a_request_in_flight() -> None:
    target = SlowTarget()
    async with asyncio.timeout(60), working(BESIDE, target) as node:
        node.order(lease=w.LeaseRenewal(until_boottime_us=10**15))
        node.order(run=run_order("v"))
        answer(node, await node.heard(is_word), w.WordOutcome(applied=True))
        await target.reached.wait()
        late = await node.heard(is_word)
        node.order(stop=STOP)
        answer(node, late, w.WordOutcome(code="stale_token"))
        await obeyed(node, 9)
        assert not any(ends(message) for message in node.said)
        target.answers.set()
        result = await node.heard(ends)
        assert [command.end_attempt for command in result.word.commands] == [LAST_WORD]
        assert target.step_counts()["both/slow"] == 1
        assert "both/last" not in target.step_counts()


@pytest.mark.parametrize(
    "step", ["queue.put, queue: q", "queue.get, queue: q", "notify, route: r, title: x"]
)
async def test_a_step_that_asks_the_cluster_ends_with_its_answer(step: str) -> None:
    """Else who waits for the key would wait for its time-out, too."""
    steps = f"steps: [{{id: ask, type: {step}}}]"
    async with asyncio.timeout(60), working(steps, Target()) as node:
        node.order(lease=w.LeaseRenewal(until_boottime_us=10**15))
        node.order(run=run_order("v"))
        asked = await node.heard(is_word)
        node.order(stop=STOP)
        await obeyed(node, 9)
        answer(node, asked, w.WordOutcome(applied=True, value="[]"))
        result = await node.heard(ends)
        assert [command.end_attempt for command in result.word.commands] == [LAST_WORD]


async def _left_in_doubt(node: NodeEnd) -> w.FromWorker:
    """Run until the worker tells of a `once` request without a certain answer; that word."""
    node.order(lease=w.LeaseRenewal(until_boottime_us=10**15))
    node.order(run=run_order("v"))
    answer(node, await node.heard(is_word), w.WordOutcome(applied=True))
    return await node.heard(is_word)


def _loses_an_answer() -> Working:
    target = Target(failures={"pay": [(ErrorClass.TRANSIENT_UNKNOWN, False)]})
    return working("steps: [{id: pay, type: target.tell}]", target)


async def test_a_request_with_an_unknown_outcome_is_acknowledged_as_in_doubt() -> None:
    async with asyncio.timeout(60), _loses_an_answer() as node:
        node.said.remove(await _left_in_doubt(node))
        node.order(stop=STOP)
        result = await node.heard(ends)
        assert result.word.commands[-1].end_attempt.reason == "in_doubt"


async def test_nor_when_its_attempt_was_refused_before_the_order_to_stop() -> None:
    async with asyncio.timeout(60), _loses_an_answer() as node:
        answer(node, await _left_in_doubt(node), w.WordOutcome(code="stale_token"))
        node.said.clear()
        await node.heard(lambda message: message.status.complete and not message.status.running)
        node.order(stop=STOP)
        await obeyed(node, 9)
        await obeyed(node, 10)
        assert words(node) == []


async def test_stopping_an_execution_that_is_not_running_is_acknowledged_at_once() -> None:
    async with asyncio.timeout(60), working(TWO, SlowTarget()) as node:
        node.order(stop=STOP)
        result = await node.heard(ends)
        assert [command.end_attempt for command in result.word.commands] == [LAST_WORD]


async def test_a_step_that_hangs_is_cancelled_without_a_final_acknowledgement() -> None:
    target = SlowTarget()
    limits = Limits(worker_late_step_ms_max=1)
    async with asyncio.timeout(60), working(TWO, target, limits) as node:
        node.order(lease=w.LeaseRenewal(until_boottime_us=10**15))
        node.order(run=run_order("v"))
        await target.reached.wait()
        await node.heard(lambda message: bool(message.status.running))
        node.order(stop=STOP)
        node.said.clear()
        await node.heard(lambda message: message.status.complete and not message.status.running)
        node.order(stop=STOP)
        await obeyed(node, 9)
        assert words(node) == []
