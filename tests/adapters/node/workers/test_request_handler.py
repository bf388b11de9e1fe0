"""What workers may ask of their node, and what their words do to what the agent holds."""

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterator, Iterator

import pytest

from molecule.cluster.handlers.executions import submission_commands
from molecule.model.errors import (
    Forbidden,
    InvalidInput,
    LimitExceeded,
    NoLeader,
    Overloaded,
    StaleToken,
    StorageFull,
)
from molecule.model.naming import queue_names
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.disk_usage import DiskPressure
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.types.exact_number import ExactNumber
from molecule.node.agent.decisions import AgentCore
from molecule.node.agent.service import Agent, LeaderSession
from molecule.node.agent.supervisor_channel import SupervisorChannel
from molecule.node.agent.worker_pool import WorkerPool
from molecule.node.workers.connection_gates import ConnectionGates
from molecule.node.workers.request_handler import WorkerRequestHandler, WorkerStateReader
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.one_node import ENVIRONMENT, OneNode, make_dispatcher


async def _no_session(_leader: str) -> LeaderSession:
    raise NoLeader("nobody leads")


@pytest.fixture
def agent(node: OneNode) -> Iterator[Agent]:
    ours, theirs = socket.socketpair()
    control = SupervisorChannel(theirs.detach())
    with ours, contextlib.closing(control):
        yield Agent(
            rounds=AgentCore(
                node="n1",
                life="1",
                pool=WorkerPool(
                    shared_max=1, starting_max=1, lease_us=2_500_000, limits=node.limits
                ),
                lease_us=2_500_000,
                limits=node.limits,
            ),
            registration=c.RegisterNode(node="n1", life="1", slots=4),
            heartbeat_s=0.25,
            report_s=1.0,
            memory_sample_s=0.1,
            supervisor=control,
            forwarder=node.forwarder,
            leader=lambda: "n1",
            open_session=_no_session,
            send_worker=lambda _worker, _message: None,
            on_worker_death=pytest.fail,
            on_fatal=pytest.fail,
            on_removed=pytest.fail,
        )


@pytest.fixture
def handler(node: OneNode, agent: Agent) -> WorkerRequestHandler:
    async def nothing_is_behind() -> None:
        return

    asked = WorkerStateReader(lambda: node.state, nothing_is_behind)
    return WorkerRequestHandler(
        agent=agent,
        versions=asked.active_version,
        groups=asked.group,
        check_queue=asked.check_queue,
        forwarder=node.forwarder,
        payloads=node.payloads,
        limits=node.limits,
        gates=ConnectionGates(node.replica, node.forwarder, node.limits),
        dispatch=make_dispatcher(node).start,
    )


def holding(agent: Agent, execution: str, token: int) -> None:
    run = w.RunExecution(execution=execution, token=token)
    agent.core.handle_leader_message(p.ToAgent(run=run), now_us=0)


def an_end(execution: str, token: int) -> w.Word:
    end = c.EndAttempt(execution=execution, token=token, state="COMPLETED")
    return w.Word(commands=[c.Command(version=1, end_attempt=end)])


async def test_a_leader_that_refuses_a_registration_at_once_is_not_stormed(
    node: OneNode, agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = 0

    async def refuse(*_: object, **__: object) -> None:
        nonlocal asked
        asked += 1
        await asyncio.sleep(0)
        raise Forbidden("the call failed: UNIMPLEMENTED: Method not found!")

    monkeypatch.setattr(node.forwarder, "propose_with_retry", refuse)
    monkeypatch.setattr(agent, "_leader", lambda: None)
    running = asyncio.create_task(agent.run())
    for _ in range(50):
        await asyncio.sleep(0)
    running.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await running
    assert asked == 1


async def test_an_agent_can_be_ended_while_it_waits_for_another_leader(agent: Agent) -> None:
    running = asyncio.create_task(agent.run())
    await asyncio.sleep(0.05)
    running.cancel()

    await asyncio.wait([running])

    assert running.cancelled()


class Asking:
    """A session by which a leader has two receivers told; the first one never answers."""

    def __init__(self) -> None:
        self.tested: asyncio.Queue[p.Tested] = asyncio.Queue()

    async def incoming(self) -> AsyncIterator[p.ToAgent]:
        for number, name in enumerate(("dead", "good")):
            order = w.TestConnection(connection=name)
            yield p.ToAgent(test=p.Test(number=number, order=order))
        await asyncio.Event().wait()

    async def send(self, message: p.FromAgent) -> None:
        if message.HasField("tested"):
            self.tested.put_nowait(message.tested)

    async def run(self) -> None:
        await asyncio.Event().wait()

    def close(self) -> None:
        return


async def test_a_receiver_that_does_not_answer_holds_no_other_one_up(
    agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    session = Asking()

    async def opened(_leader: str) -> LeaderSession:
        return session

    async def tested(order: w.TestConnection) -> w.ConnectionTested:
        if order.connection == "dead":
            await asyncio.Event().wait()
        return w.ConnectionTested(delivered=True)

    monkeypatch.setattr(agent, "_open_session", opened)
    monkeypatch.setattr(agent, "_test", tested)
    async with asyncio.TaskGroup() as group:
        running = group.create_task(agent.run())
        async with asyncio.timeout(60):
            result = await session.tested.get()
        running.cancel()
    assert (result.number, result.told.delivered) == (1, True)


async def test_a_command_that_ends_an_execution_frees_its_slot(
    node: OneNode, agent: Agent, handler: WorkerRequestHandler
) -> None:
    token = await node.start("e1")
    holding(agent, "e1", token)
    answer = await handler.commit_commands(an_end("e1", token))
    assert list(answer.outcomes) == [w.WordOutcome(applied=True)]
    assert not agent.core.holds("e1", token)


async def test_a_stale_write_is_refused_and_frees_its_slot(
    node: OneNode, agent: Agent, handler: WorkerRequestHandler
) -> None:
    token = await node.start("e1")
    holding(agent, "e1", token - 1)
    (outcome,) = (await handler.commit_commands(an_end("e1", token - 1))).outcomes
    assert (outcome.applied, outcome.code) == (False, "stale_token")
    assert not agent.core.holds("e1", token - 1)
    assert node.state.executions[ExecutionId("e1")].state is ExecutionState.ASSIGNED


async def test_a_command_refused_for_another_reason_keeps_its_slot(
    node: OneNode, agent: Agent, handler: WorkerRequestHandler
) -> None:
    token = await node.start("e1")
    holding(agent, "e1", token)
    wrong = c.EndAttempt(execution="e1", token=token, state="PENDING?")
    word = w.Word(commands=[c.Command(version=1, end_attempt=wrong)])
    (outcome,) = (await handler.commit_commands(word)).outcomes
    assert not outcome.applied
    assert agent.core.holds("e1", token)


async def test_worker_cannot_say_what_only_others_may(handler: WorkerRequestHandler) -> None:
    claim = c.Command(version=1, claim_leadership=c.ClaimLeadership(node="n1"))
    with pytest.raises(Forbidden, match="claim_leadership"):
        await handler.commit_commands(w.Word(commands=[claim]))


async def test_document_of_an_execution_that_is_not_held_is_refused(
    agent: Agent, handler: WorkerRequestHandler
) -> None:
    put = w.DocumentPut(execution="e1", token=3, content=b"large")
    with pytest.raises(StaleToken):
        await handler.document_put(put)
    holding(agent, "e1", 3)
    reference = (await handler.document_put(put)).reference
    get = w.DocumentGet(reference=reference)
    assert (await handler.document_get(get)).content == b"large"


async def test_a_call_report_for_an_execution_no_longer_held_fails_with_stale_token(
    node: OneNode, agent: Agent, handler: WorkerRequestHandler, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def nobody_leads(*_: object, **__: object) -> None:
        raise NoLeader("no node leads at the moment")

    monkeypatch.setattr(node.forwarder, "propose_with_retry", nobody_leads)
    result = w.GateTold(environment="test", connection="crm", execution="e1", token=3, failed=True)
    with pytest.raises(StaleToken):
        await handler.report_gate_call(result)
    holding(agent, "e1", 3)
    with pytest.raises(NoLeader):
        await handler.report_gate_call(result)


def from_trigger(token: int, *keys: str, process: str = "orders") -> w.TriggerSubmit:
    return w.TriggerSubmit(
        environment=ENVIRONMENT,
        process=process,
        token=token,
        submissions=[
            c.SubmitExecution(
                idempotency_key=key, body_digest="body", input=c.Payload(inline=b"[]")
            )
            for key in keys
        ],
    )


async def test_trigger_that_was_moved_submits_nothing(
    node: OneNode, handler: WorkerRequestHandler
) -> None:
    answer = await handler.trigger_submit(from_trigger(99, "k1"))
    assert [(outcome.applied, outcome.code) for outcome in answer.outcomes] == [
        (False, "stale_token")
    ]
    assert not node.state.executions


async def test_trigger_that_was_moved_does_not_learn_that_a_file_may_be_moved(
    node: OneNode, handler: WorkerRequestHandler
) -> None:
    """It would move it behind the back of its successor, who has looked for such files already."""
    token = await watched(node)
    asked = w.GroupGet(group="g1", token=token)
    assert not (await handler.group_get(asked)).group.known
    await node.commit_command(
        assign_trigger=c.AssignTrigger(
            epoch=node.state.epoch, environment=ENVIRONMENT, process="watched"
        )
    )
    with pytest.raises(StaleToken):
        await handler.group_get(asked)


async def watched(node: OneNode) -> int:
    """Has a trigger run, and gives its token."""
    await node.deploy("watched", has_trigger=True)
    await node.commit_command(
        activate_version=c.ActivateVersion(
            environment=ENVIRONMENT, process="watched", version="v1", trigger_on=True
        )
    )
    member = node.state.nodes[node.state.leader]
    outcome = await node.commit_command(
        assign_trigger=c.AssignTrigger(
            epoch=node.state.epoch,
            environment=ENVIRONMENT,
            process="watched",
            node="n1",
            incarnation=member.incarnation,
        )
    )
    return int(getattr(outcome, "value", 0))


async def test_trigger_submits_in_its_own_name(
    node: OneNode, handler: WorkerRequestHandler
) -> None:
    token = await watched(node)
    answer = await handler.trigger_submit(from_trigger(token, "k1", "k1", process="watched"))
    first, again = answer.outcomes
    assert (first.applied, again.applied, first.execution == again.execution) == (True, True, True)
    execution = node.state.executions[ExecutionId(first.execution)]
    assert execution.actor == "trigger:test/watched"
    await node.commit_command(cancel_execution=c.CancelExecution(execution=first.execution))
    answer = await handler.trigger_submit(from_trigger(token, "k1", "k2", process="watched"))
    assert [one.answer for one in (first, *answer.outcomes)] == ["", "CANCELLED", ""]


async def test_a_node_whose_copy_is_behind_turns_no_message_away(
    node: OneNode, handler: WorkerRequestHandler, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its trigger would keep the message as a dead letter: no such process."""
    monkeypatch.setattr(handler, "_versions", lambda *_: None)
    submit = from_trigger(0, "k1")
    submit.submissions[0].version = "v1"
    (outcome,) = (await handler.trigger_submit(submit)).outcomes
    assert node.state.executions[ExecutionId(outcome.execution)].version == "v1"


async def test_a_trigger_sees_what_waits_in_a_queue_and_takes_it_out(
    node: OneNode, handler: WorkerRequestHandler
) -> None:
    token = await node.start("e1")
    put = c.PutItem(execution="e1", token=token, effect_key="f", queue="parcels", value='{"n":1}')
    answer = await handler.commit_commands(w.Word(commands=[c.Command(version=1, put_item=put)]))
    assert [outcome.answer for outcome in answer.outcomes] == ["put"]
    asked = w.GroupGet(group=queue_names.query_name(ENVIRONMENT, "parcels"))
    (item,) = (await handler.group_get(asked)).group.items
    assert item.value == '{"n":1}'

    submit = from_trigger(0, "k1", "k2")
    for submission in submit.submissions:
        submission.item.CopyFrom(c.QueueItem(queue="parcels", serial=item.serial))
    first, second = (await handler.trigger_submit(submit)).outcomes
    assert (first.applied, second.applied) == (True, False)
    assert second.message == "another execution already took this item from the queue parcels"
    assert not (await handler.group_get(asked)).group.items


async def test_trigger_of_nothing_deployed_or_over_the_limit_is_refused(
    node: OneNode, handler: WorkerRequestHandler
) -> None:
    with pytest.raises(InvalidInput, match="wishes is not deployed"):
        await handler.trigger_submit(from_trigger(1, "k1", process="wishes"))
    many = [str(number) for number in range(node.limits.submissions_per_batch_max + 1)]
    with pytest.raises(LimitExceeded):
        await handler.trigger_submit(from_trigger(1, *many))


def told_level(agent: Agent, level: DiskPressure) -> None:
    agent.core.cluster_disk_level = (int(level), "n2")


async def test_triggers_bring_nothing_new_while_a_disk_is_full(
    agent: Agent, handler: WorkerRequestHandler
) -> None:
    told_level(agent, DiskPressure.NO_SUBMISSIONS)
    with pytest.raises(StorageFull, match="n2 exceeds submissions_refused_percent"):
        await handler.trigger_submit(from_trigger(1, "k1"))
    progress = w.TriggerSubmit(environment=ENVIRONMENT, process="orders", token=1)
    progress.group.group = "g"
    answer = await handler.trigger_submit(progress)
    assert [outcome.code for outcome in answer.outcomes] == ["stale_token"]


async def test_a_trigger_submission_that_waits_for_capacity_does_not_fill_the_log(
    node: OneNode, handler: WorkerRequestHandler, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its trigger says it twice a second, for hours."""
    token = await watched(node)
    await handler.trigger_submit(from_trigger(token, "k1", process="watched"))
    monkeypatch.setattr(submission_commands, "limit_reached", lambda *_: "pending_per_process_max")
    before = node.state.index
    with pytest.raises(Overloaded):
        await handler.trigger_submit(from_trigger(token, "k2", "k3", process="watched"))
    assert node.state.index == before
    # One that is known has its answer, and who was moved hears of that.
    answer = await handler.trigger_submit(from_trigger(token, "k2", "k1", process="watched"))
    assert [one.code for one in answer.outcomes] == ["overloaded", ""]
    answer = await handler.trigger_submit(from_trigger(99, "k2", process="watched"))
    assert [one.code for one in answer.outcomes] == ["stale_token"]


async def test_triggers_bring_no_documents_while_a_disk_is_nearly_full(
    agent: Agent, handler: WorkerRequestHandler
) -> None:
    told_level(agent, DiskPressure.NO_DOCUMENTS)
    with pytest.raises(StorageFull, match="documents_refused_percent"):
        await handler.document_put(w.DocumentPut(token=1, content=b"x" * 100_000))
    answer = await handler.trigger_submit(from_trigger(99, "k1"))
    assert [outcome.code for outcome in answer.outcomes] == ["stale_token"]


async def test_group_that_nobody_knows_is_told_as_unknown(handler: WorkerRequestHandler) -> None:
    assert not (await handler.group_get(w.GroupGet(group="g1"))).group.known


async def test_a_dry_run_reads_long_numbers_as_numbers(handler, monkeypatch) -> None:
    async def read_row(_get: w.RowGet) -> dict[str, ExactNumber]:
        return {"value": ExactNumber("1234567890.1234567891")}

    monkeypatch.setattr(handler, "_rows", read_row)
    assert (await handler.row_get(w.RowGet())).content == b'{"value":1234567890.1234567891}'
