"""When the runner may send a request, and which requests have to wait."""

import asyncio
from collections.abc import Awaitable
from dataclasses import replace

import pytest

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request
from molecule.engine.protocol.events import RequestFailed
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.effect import ErrorClass
from molecule.model.naming.ids import EffectKey
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.connection_gates import (
    UNLIMITED_PERMIT,
    IntentExpired,
    Permit,
    PermitExpired,
    SendGuard,
)
from molecule.worker.monitoring import metrics
from molecule.worker.node_client import kernel_lease
from molecule.worker.steps import component_calls
from tests.components.builders import a_call
from tests.fakes.executions import a_process, documents
from tests.fakes.node_side import NodeSide, Owners
from tests.fakes.target import Target, Tell

TELL = "steps: [{id: tell, type: target.tell, timeout: 8s}]"
AGE_US = 1_000_000


def owners(steps: str, *values: object) -> Owners:
    return Owners(a_process(steps), documents(*values), NodeSide())


def test_a_request_leaves_while_its_intent_covers_it_and_may_then_follow_a_redirect(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    now_us = [1_000]
    monkeypatch.setattr(kernel_lease, "boottime_us", lambda: now_us[0])
    leave = SendGuard(lambda: None, UNLIMITED_PERMIT, intent_until_us=1_000)
    leave()
    now_us[0] += 1
    leave()
    late = SendGuard(lambda: None, UNLIMITED_PERMIT, intent_until_us=1_000)
    with pytest.raises(IntentExpired):
        late()
    assert (leave.sent, late.sent) == (True, False)
    with pytest.raises(PermitExpired):
        SendGuard(lambda: None, Permit(until_boottime_us=1_000), intent_until_us=1_000)()


@pytest.mark.parametrize(("passed_us", "intents"), [(AGE_US, 1), (AGE_US + 1, 2)])
async def test_an_expired_intent_is_recorded_again_before_its_request_is_sent(
    monkeypatch: pytest.MonkeyPatch, passed_us: int, intents: int
) -> None:
    """The word with it may be committed at once, and its answer may come late."""
    found = owners(TELL, 1)
    now_us = [1_000]
    monkeypatch.setattr(kernel_lease, "boottime_us", lambda: now_us[0])
    recorded: list[str] = []

    def committed(message: w.FromWorker) -> None:
        for command in message.word.commands:
            recorded.extend(one.effect_key for one in command.record_intents.intents)
            if command.HasField("record_intents") and len(recorded) == 1:
                now_us[0] += passed_us

    found.node.after = committed
    ended = await found.run()
    assert (ended.state, found.attempts) == ("COMPLETED", 1)
    assert recorded == ["e1/tell/0"] * intents
    assert found.target.keys() == ["e1/tell/0"]


async def test_a_request_that_grew_old_while_the_work_is_handed_back_leaves_no_doubt(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    found = owners(TELL, 1)
    now_us = [1_000]
    monkeypatch.setattr(kernel_lease, "boottime_us", lambda: now_us[0])

    def committed(message: w.FromWorker) -> None:
        if any(command.HasField("record_intents") for command in message.word.commands):
            now_us[0] += 2 * AGE_US
            found.hand_back(at_once=False)

    found.node.after = committed
    await found.attempt()
    assert found.node.ended is not None
    assert (found.node.ended.state, found.target.keys()) == ("PENDING", [])
    assert all(how for _, how in found.node.intents.values())
    found.node.after = lambda _message: None
    assert (await found.run()).state == "COMPLETED"
    assert found.target.keys() == ["e1/tell/0"]


@pytest.mark.parametrize("effect", ["once", "idempotent"])
async def test_the_connector_learns_whether_the_step_is_once(
    monkeypatch: pytest.MonkeyPatch, effect: str
) -> None:
    perform, calls = component_calls.perform, []

    def record(item: PerformRequest, client: object, call: CallContext) -> Awaitable[object]:
        calls.append(call)
        return perform(item, client, call)

    monkeypatch.setattr(component_calls, "perform", record)
    await owners(f"steps: [{{id: tell, type: target.tell, effect: {effect}}}]", 1).run()
    assert [call.is_once for call in calls] == [effect == "once"]


class Held(Target):
    """Answers nobody before `hold` is set, and tells when so many effects have arrived."""

    def __init__(self, count: int) -> None:
        super().__init__(hold=asyncio.Event())
        self._count = count
        self.all_arrived = asyncio.Event()

    def take(self, *given: object) -> None:
        super().take(*given)  # type: ignore[arg-type]
        if len(self.received) == self._count:
            self.all_arrived.set()


@pytest.mark.parametrize(
    "beside",
    [
        "{id: b, type: target.tell}",
        "{id: rest, type: wait, for: 1ms}, {id: b, type: target.tell}",
    ],
    ids=["a path that sends", "a path that waits for a moment before"],
)
async def test_a_path_goes_on_while_another_one_waits_for_its_answer(beside: str) -> None:
    paths = f"{{one: [{{id: a, type: target.put}}], two: [{beside}]}}"
    steps = f"steps: [{{id: all, type: parallel, paths: {paths}}}]"
    target = Held(2)
    found = Owners(a_process(steps), documents({"n": 1}), NodeSide(), target=target)
    running = asyncio.ensure_future(found.run())
    async with asyncio.timeout(60):
        await target.all_arrived.wait()
    assert target.hold is not None
    target.hold.set()
    assert (await running).state == "COMPLETED"
    assert sorted(target.keys()) == ["e1/all/a/0", "e1/all/b/0"]


async def test_a_deadline_is_not_held_up_by_local_work_after_local_work() -> None:
    class WithDeadline(Owners):
        def order(self) -> w.RunExecution:
            order = super().order()
            order.deadline_in_ms = 2
            return order

        def _tell_step(self, execution: str, token: int, step: str) -> Awaitable[None]:
            heard = super()._tell_step(execution, token, step)
            return asyncio.ensure_future(asyncio.sleep(0.005)) if step else heard

    steps = "steps: [{id: a, type: map, to: {x: 1}}, {id: b, type: map, to: {x: 2}}]"
    found = WithDeadline(a_process(steps), documents({"n": 1}), NodeSide())
    # Each step waits for longer than the deadline is away before it runs.
    found.is_careful = True
    ended = await found.run()
    assert (ended.state, ended.error_code) == ("FAILED", "timeout")
    assert "b" not in found.reported_steps


@pytest.mark.parametrize(
    ("was_sent", "state", "keys"),
    [(True, "IN_DOUBT", []), (False, "COMPLETED", ["e1/tell/0"])],
    ids=["after it left", "before it left"],
)
async def test_an_error_that_a_connector_did_not_sort_is_one_of_its_document(
    was_sent: bool, state: str, keys: list[str]
) -> None:
    """Before, it ended the execution as a fault of the worker, without retry or catch."""

    class Clumsy(Target):
        def take(self, request: Request, call: CallContext) -> None:
            if call.retry > 0:
                return super().take(request, call)
            if was_sent:
                call.before_send()
            raise ConnectionResetError("by peer")

    retry = "{max: 1, first: 1ms, errors: [transient.definite]}"
    steps = f"steps: [{{id: tell, type: target.tell, retry: {retry}}}]"
    found = Owners(a_process(steps), documents(1), NodeSide(), target=Clumsy())
    ended = await found.run()
    assert (ended.state, found.target.keys()) == (state, keys)


async def test_an_operation_that_forgets_its_reply_may_have_had_its_effect() -> None:
    class Forgets(Tell):
        async def perform(self, client: Target, request: Request, call: CallContext) -> Reply:
            client.take(request, call)
            return None  # type: ignore[return-value]  # the fault

    process = a_process(TELL)
    step = replace(process.definition.steps[0], component=Forgets(Config({"body": None})))
    instruction = PerformRequest(1, step, Request("target", 1), EffectKey("e1/tell/0"), 8_000, 0)
    found = await component_calls.perform(instruction, Target(), a_call())
    assert isinstance(found, Failure)
    assert (found.error_class, found.code) == (ErrorClass.TRANSIENT_UNKNOWN, "broken_component")
    assert "returned null instead of a Reply" in found.message


async def test_nothing_is_remembered_of_a_request_that_is_over(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A `foreach` over a large file has more of them than memory has room for."""
    found = owners(TELL, 1, 2)
    assert (await found.run()).state == "COMPLETED"
    runner, _ = found._running
    assert runner._sender._covered_until_us == {}

    monkeypatch.setattr(metrics, "_FAILED_MAX", 2)
    (tell,) = a_process(TELL).definition.steps
    step = replace(tell, connections=("desk",))
    for call in range(9):
        key = EffectKey(f"e1/tell/{call}")
        item = PerformRequest(call, step, Request("desk", 1), key, 1_000, 0)
        failure = Failure(ErrorClass.DATA, "data", "refused")
        runner._metrics.record_request(item, RequestFailed(call, 1, 1, failure, sent=True))
    assert len(runner._metrics._failed) == 2
