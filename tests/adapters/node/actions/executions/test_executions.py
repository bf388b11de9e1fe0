"""What people do to executions, and how the refusals of the state reach them."""

from collections.abc import Sequence

import pytest

from molecule.access.policy import ADMIN
from molecule.cluster.state.command_outcome import Outcome
from molecule.model.errors import (
    Conflict,
    InvalidInput,
    NotFound,
    OutcomeUnknown,
    WrongState,
)
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.actions.executions.executions import ExecutionActions
from molecule.node.actions.resources.processes import ProcessActions
from molecule.node.replication.proposer import GroupResult
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.one_node import WITHIN_S, OneNode

HOUR_MS = 3_600_000


def actions(node: OneNode) -> ExecutionActions:
    return ExecutionActions(forwarder=node.forwarder, state=lambda: node.state, limits=node.limits)


async def cancel(node: OneNode, execution: str, **fields: object) -> None:
    await actions(node).cancel(ADMIN, execution, fields, within_s=WITHIN_S)


async def resolve(node: OneNode, execution: str, **fields: object) -> None:
    await actions(node).resolve(ADMIN, execution, fields, within_s=WITHIN_S)


async def in_doubt(node: OneNode, *keys: str) -> None:
    """Execution e1 whose attempt ended with these effects in doubt."""
    token = await node.start("e1")
    intents = [
        c.Intent(effect_key=key, step="tell", effect="once", timeout_ms=5_000) for key in keys
    ]
    await node.commit_command(
        record_intents=c.RecordIntents(execution="e1", token=token, intents=intents)
    )
    await node.commit_command(
        end_attempt=c.EndAttempt(execution="e1", token=token, state="IN_DOUBT")
    )


def state_of(node: OneNode, name: str = "e1") -> ExecutionState:
    return node.state.executions[ExecutionId(name)].state


async def test_cancel_ends_an_execution_with_who_and_why(node: OneNode) -> None:
    await node.submit("e1")
    await cancel(node, "e1", reason="a mistake")
    rows = await node.store.timeline("e1", limit=10)
    assert ExecutionId("e1") in node.state.ended
    result = b"".join(row.body for row in rows)
    assert b'"reason":"a mistake"' in result
    assert b'"actor":"token:admin"' in result


async def test_cancel_of_what_ended_otherwise_names_its_state(node: OneNode) -> None:
    token = await node.start("e1")
    await node.commit_command(
        end_attempt=c.EndAttempt(execution="e1", token=token, state="COMPLETED")
    )
    with pytest.raises(WrongState, match="COMPLETED"):
        await cancel(node, "e1")


async def test_a_cancel_whose_answer_got_lost_is_said_again_and_done(
    node: OneNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Unlike answers and releases it means the same at any later time."""
    await node.submit("e1")
    answers_get_lost(node, monkeypatch)
    await cancel(node, "e1")
    assert node.state.ended[ExecutionId("e1")].state is ExecutionState.CANCELLED


async def test_unknown_execution_is_not_found(node: OneNode) -> None:
    with pytest.raises(NotFound, match="e9"):
        await cancel(node, "e9")
    with pytest.raises(NotFound, match="e9"):
        await resolve(node, "e9", all="done")


async def test_held_execution_is_released_or_given_up_by_a_person(node: OneNode) -> None:
    await node.deploy("stays", failover="hold")
    await node.start("e1", process="stays")
    await node.start("e2", process="stays")
    await node.commit_command(report_node_death=c.ReportNodeDeath(node="n1", life="1"))
    assert {state_of(node, name) for name in ("e1", "e2")} == {ExecutionState.HELD}
    await actions(node).release(ADMIN, "e1", {"reason": "it comes not back"}, within_s=WITHIN_S)
    await actions(node).fail(ADMIN, "e2", {}, within_s=WITHIN_S)
    assert state_of(node) is ExecutionState.PENDING
    assert node.state.ended[ExecutionId("e2")].state is ExecutionState.FAILED
    with pytest.raises(WrongState, match="PENDING"):
        await actions(node).release(ADMIN, "e1", {}, within_s=WITHIN_S)
    with pytest.raises(WrongState, match="FAILED"):
        await actions(node).fail(ADMIN, "e2", {}, within_s=WITHIN_S)


async def test_execution_goes_on_once_every_doubt_is_answered(node: OneNode) -> None:
    await in_doubt(node, "a", "b")
    await resolve(node, "e1", answers=[{"effect": "a", "answer": "done"}])
    assert state_of(node) is ExecutionState.IN_DOUBT
    await resolve(node, "e1", answers=[{"effect": "b", "answer": "done"}])
    assert state_of(node) is ExecutionState.PENDING


async def test_a_single_resolution_can_apply_to_all_effects_in_doubt(node: OneNode) -> None:
    await in_doubt(node, "a", "b")
    await resolve(node, "e1", all="done")
    assert state_of(node) is ExecutionState.PENDING


async def test_not_done_is_too_early_while_the_request_may_be_under_way(node: OneNode) -> None:
    await in_doubt(node, "a")
    with pytest.raises(Conflict, match="may still be in flight"):
        await resolve(node, "e1", all="not_done")
    node.at_ms += HOUR_MS
    await resolve(node, "e1", all="not_done")
    assert state_of(node) is ExecutionState.PENDING


async def test_an_answer_is_never_given_again_for_a_later_doubt(
    node: OneNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    await in_doubt(node, "a")
    node.at_ms += HOUR_MS

    def apply(**kind: object) -> Outcome:
        command = c.Command(version=1, **kind)  # type: ignore[arg-type]  # one kind, by its name
        entry = c.Entry(at_ms=node.at_ms, commands=[command])
        _, outcomes = node.replica.apply(node.state.index + 1, 1, entry.SerializeToString())
        return outcomes[0]

    async def cut_off(entry: bytes) -> tuple[int, tuple[Outcome, ...]]:
        """The answer counts, and this node hears of it only after the next attempt."""
        monkeypatch.undo()
        node.replica.apply(node.state.index + 1, 1, entry)
        holder = node.state.nodes[node.state.leader]
        given = apply(
            assign_execution=c.AssignExecution(
                epoch=node.state.epoch,
                execution="e1",
                node=holder.id,
                incarnation=holder.incarnation,
            )
        )
        token = int(getattr(given, "value", 0))
        intent = c.Intent(effect_key="a", step="tell", effect="once", timeout_ms=5_000)
        apply(record_intents=c.RecordIntents(execution="e1", token=token, intents=[intent]))
        apply(end_attempt=c.EndAttempt(execution="e1", token=token, state="IN_DOUBT"))
        node.at_ms += HOUR_MS
        raise OutcomeUnknown("the link to the leader broke")

    node.forwarder.leader_changed()
    monkeypatch.setattr(node.proposer, "_commit", cut_off)
    with pytest.raises(OutcomeUnknown):
        await resolve(node, "e1", all="not_done")

    assert node.state.executions[ExecutionId("e1")].attempts == 2
    assert state_of(node) is ExecutionState.IN_DOUBT


async def test_settling_a_key_is_not_proposed_again_after_an_unknown_outcome(
    node: OneNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    recorded: list[bytes] = []

    async def unknown(entry: bytes) -> tuple[int, tuple[Outcome, ...]]:
        recorded.append(entry)
        raise OutcomeUnknown("the link to the leader broke")

    node.forwarder.leader_changed()
    monkeypatch.setattr(node.proposer, "_commit", unknown)
    people = ProcessActions(forwarder=node.forwarder, state=lambda: node.state, limits=node.limits)
    with pytest.raises(OutcomeUnknown):
        await people.settle_key(ADMIN, "orders", {"concurrency_key": "7"}, within_s=0.5)
    assert len(recorded) == 1


async def test_answer_for_what_is_not_in_doubt_is_not_found(node: OneNode) -> None:
    await in_doubt(node, "a")
    with pytest.raises(NotFound, match="b is not in doubt in e1"):
        await resolve(node, "e1", answers=[{"effect": "b", "answer": "done"}])


async def test_answer_that_there_is_not_is_invalid(node: OneNode) -> None:
    await in_doubt(node, "a")
    with pytest.raises(InvalidInput, match="answer"):
        await resolve(node, "e1", all="perhaps")


def answers_get_lost(node: OneNode, monkeypatch: pytest.MonkeyPatch) -> None:
    """The next group is committed, and nobody hears of it."""
    node.forwarder.leader_changed()
    commit = node.proposer.propose

    async def propose(commands: Sequence[c.Command]) -> GroupResult:
        monkeypatch.undo()
        await commit(commands)
        raise OutcomeUnknown("the leader changed")

    monkeypatch.setattr(node.proposer, "propose", propose)


async def test_an_answer_that_counted_and_whose_own_answer_got_lost_is_unknown(
    node: OneNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    await in_doubt(node, "a")
    answers_get_lost(node, monkeypatch)
    with pytest.raises(OutcomeUnknown):
        await resolve(node, "e1", all="done")
    assert state_of(node) is ExecutionState.PENDING
