"""What the submitter rejects, stamps and returns."""

import asyncio
from collections.abc import Callable, Sequence
from pathlib import Path
from types import NoneType

import pytest

from molecule.access.policy import ADMIN, Actor
from molecule.cluster.state.command_outcome import Rejected
from molecule.cluster.state.records.quota import QUOTA_KIND
from molecule.config import Limits
from molecule.model.errors import (
    Conflict,
    InvalidInput,
    KeyConflict,
    LimitExceeded,
    MoleculeError,
    NotFound,
    OutcomeUnknown,
    Overlap,
    Overloaded,
    StaleToken,
    StorageFull,
    TooOld,
    Unavailable,
)
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.replication.proposer import GroupResult
from molecule.node.submission import submitter
from molecule.node.submission.results import SubmissionResult, submission_result
from molecule.node.submission.submitter import Submitter
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.one_node import ENVIRONMENT, WITHIN_S, OneNode, one_node


def make_submitter(
    node: OneNode, limits: Limits | None = None, room: Callable[..., None] = lambda **_: None
) -> Submitter:
    return Submitter(
        node="n1",
        state=lambda: node.state,
        forwarder=node.forwarder,
        payloads=node.payloads,
        ask_worker=node.ask_worker,
        limits=limits or node.limits,
        check_disk=room,
    )


def a_request(*keys: str, process: str = "orders", content: bytes = b"[1]") -> d.SubmitRequest:
    return d.SubmitRequest(
        process=process,
        environment=ENVIRONMENT,
        submissions=[d.Submission(idempotency_key=key, input=content) for key in keys],
    )


async def submitted(
    node: OneNode, request: d.SubmitRequest, actor: Actor = ADMIN
) -> list[SubmissionResult]:
    answers, _ = await make_submitter(node).submit(actor, request, within_s=WITHIN_S)
    return answers


async def test_submission_is_accepted_and_starts_at_once_on_an_idle_node(node: OneNode) -> None:
    (answer,) = await submitted(node, a_request("k1"))
    execution = node.state.executions[ExecutionId(answer.execution)]
    assert (execution.state, execution.node) == (ExecutionState.ASSIGNED, "n1")
    assert execution.actor == "token:admin"


async def test_hints_of_one_request_promise_no_more_than_the_free_slots(node: OneNode) -> None:
    answers = await submitted(node, a_request(*(f"k{number}" for number in range(6))))
    states = [node.state.executions[ExecutionId(answer.execution)].state for answer in answers]
    assert states == [ExecutionState.ASSIGNED] * 4 + [ExecutionState.PENDING] * 2


async def test_concurrent_requests_are_spread_over_the_nodes(node: OneNode) -> None:
    await node.commit_command(register_node=c.RegisterNode(node="n2", life="1", slots=4))
    submitter = make_submitter(node, node.limits)
    for keys in ("abcd", "efgh"):
        await asyncio.gather(
            *(submitter.submit(ADMIN, a_request(key), within_s=WITHIN_S) for key in keys)
        )
    assert [each.node for each in node.state.executions.values()] == ["n1", "n2"] * 4


async def test_large_call_commits_in_order_in_several_entries(node: OneNode) -> None:
    submitter = make_submitter(
        node, node.limits.model_copy(update={"entry_commands_gathered_max": 2})
    )
    before = node.state.index
    request = a_request(*(f"k{number}" for number in range(5)))
    answers, index = await submitter.submit(ADMIN, request, within_s=WITHIN_S)
    assert index == node.state.index == before + 3
    assert [answer.execution for answer in answers] == list(node.state.executions)


async def test_later_part_of_a_large_call_that_fails_is_refused_alone(node: OneNode) -> None:
    submitter = make_submitter(
        node, node.limits.model_copy(update={"entry_commands_gathered_max": 2})
    )
    propose_with_retry = node.forwarder.propose_with_retry

    recorded: list[int] = []

    async def once(commands: Sequence[c.Command], *, within_s: float) -> GroupResult:
        recorded.append(len(commands))
        if len(recorded) > 1:
            raise OutcomeUnknown("nobody knows")
        return await propose_with_retry(commands, within_s=within_s)

    node.forwarder.propose_with_retry = once  # type: ignore[assignment]
    answers, _ = await submitter.submit(ADMIN, a_request("k1", "k2", "k3"), within_s=WITHIN_S)
    assert [type(answer.refusal) for answer in answers] == [NoneType, NoneType, OutcomeUnknown]
    assert recorded == [2, 1]


async def test_behind_one_that_had_no_room_nothing_of_a_large_call_is_accepted(
    node: OneNode,
) -> None:
    """There may be room again an entry later, and a later one of its key would overtake it."""
    submitter = make_submitter(
        node, node.limits.model_copy(update={"entry_commands_gathered_max": 2})
    )
    propose_with_retry = node.forwarder.propose_with_retry
    full = [Rejected("overloaded", {"limit": "pending_executions_max"})]

    async def once_full(commands: Sequence[c.Command], *, within_s: float) -> GroupResult:
        if not full:
            return await propose_with_retry(commands, within_s=within_s)
        result = await propose_with_retry(commands[:1], within_s=within_s)
        return GroupResult(result.index, (*result.outcomes, full.pop()))

    node.forwarder.propose_with_retry = once_full  # type: ignore[assignment]
    answers, _ = await submitter.submit(ADMIN, a_request("k1", "k2", "k3"), within_s=WITHIN_S)
    assert [type(answer.refusal) for answer in answers] == [NoneType, Overloaded, Overloaded]
    assert len(node.state.executions) == 1


async def test_same_key_gets_the_first_execution_and_is_told_so(node: OneNode) -> None:
    (first,) = await submitted(node, a_request("k1"))
    (again,) = await submitted(node, a_request("k1"))
    assert again == SubmissionResult(first.execution, repeated_key=True)


async def test_a_known_key_has_its_first_answer_also_when_the_disk_is_full(node: OneNode) -> None:
    """Who lost the first answer would else hear for certain that nothing was accepted."""

    def full(**_: object) -> None:
        raise StorageFull("the disk of n1 is full")

    (first,) = await submitted(node, a_request("k1"))
    submitter = make_submitter(node, room=full)
    answers, _ = await submitter.submit(ADMIN, a_request("k1", "k2"), within_s=WITHIN_S)
    assert answers[0] == SubmissionResult(first.execution, repeated_key=True)
    assert isinstance(answers[1].refusal, StorageFull)
    with pytest.raises(StorageFull):
        await submitter.submit(ADMIN, a_request("k2"), within_s=WITHIN_S)
    assert len(node.state.executions) == 1


async def test_a_known_key_needs_no_room_for_its_large_input(
    node: OneNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(*_: object, **__: object) -> None:
        raise StorageFull("the disk of n1 is full")

    large = b"[" + b" " * node.limits.payload_inline_bytes_max + b"]"
    (first,) = await submitted(node, a_request("k1", content=large))
    monkeypatch.setattr(node.payloads, "put", full)
    submitter = make_submitter(node, room=full)
    answers, _ = await submitter.submit(ADMIN, a_request("k1", content=large), within_s=WITHIN_S)
    assert answers == [SubmissionResult(first.execution, repeated_key=True)]


async def test_same_key_with_another_body_is_a_conflict(node: OneNode) -> None:
    await submitted(node, a_request("k1"))
    (other,) = await submitted(node, a_request("k1", content=b"[2]"))
    assert isinstance(other.refusal, KeyConflict)


async def test_large_input_goes_to_the_documents_and_only_its_name_into_the_log(
    node: OneNode,
) -> None:
    large = b"[" + b" " * node.limits.payload_inline_bytes_max + b"]"
    (answer,) = await submitted(node, a_request("k1", content=large))
    row = await node.store.payload(answer.execution, "input")
    assert row is not None
    assert (row.inline, row.size_bytes) == (None, len(large))
    assert await node.payloads.read_row(row) == large


async def test_keys_of_a_process_are_stamped_by_a_worker(node: OneNode) -> None:
    await node.deploy("keyed", keyed=True)
    node.replies = [
        w.WorkerReply(stamps=[w.DoorStamp(concurrency_key="a", track={"flight": "UA1"})])
    ]
    (answer,) = await submitted(node, a_request("k1", process="keyed"))
    execution = node.state.executions[ExecutionId(answer.execution)]
    assert (execution.concurrency_key, execution.track) == ("a", (("flight", "UA1"),))
    assert [asked.door.inputs[0] for asked in node.worker_requests] == [b"[1]"]


async def test_submission_without_its_key_is_refused_alone(node: OneNode) -> None:
    await node.deploy("keyed", keyed=True)
    node.replies = [
        w.WorkerReply(stamps=[w.DoorStamp(code="data", message="no id"), w.DoorStamp()])
    ]
    refused, taken = await submitted(node, a_request("k1", "k2", process="keyed"))
    assert isinstance(refused.refusal, InvalidInput)
    assert taken.execution in node.state.executions


async def test_a_known_key_has_its_first_answer_also_from_a_version_that_would_refuse_it(
    node: OneNode,
) -> None:
    await node.deploy("keyed", keyed=True)
    node.replies = [
        w.WorkerReply(stamps=[w.DoorStamp(concurrency_key="a")]),
        w.WorkerReply(stamps=[w.DoorStamp(code="data", message="no id")]),
    ]
    (first,) = await submitted(node, a_request("k1", process="keyed"))
    (again,) = await submitted(node, a_request("k1", process="keyed"))
    assert again == SubmissionResult(first.execution, repeated_key=True)


async def test_nothing_is_proposed_when_every_submission_is_refused(node: OneNode) -> None:
    await node.deploy("keyed", keyed=True)
    node.replies = [w.WorkerReply(stamps=[w.DoorStamp(code="data", message="no id")])]
    index = node.state.index
    await submitted(node, a_request("k1", process="keyed"))
    assert node.state.index == index


@pytest.mark.parametrize(
    ("limits", "limit"),
    [
        ({"submissions_per_batch_max": 1}, "submissions_per_batch_max"),
        ({"idempotency_key_length_max": 1}, "idempotency_key_length_max"),
        ({"submission_body_bytes_max": 2}, "submission_body_bytes_max"),
    ],
)
async def test_request_over_a_limit_is_refused_with_its_name(
    node: OneNode, limits: dict[str, int], limit: str
) -> None:
    submitter = make_submitter(node, Limits(**limits))
    with pytest.raises(LimitExceeded) as refused:
        await submitter.submit(ADMIN, a_request("k1", "k2"), within_s=WITHIN_S)
    assert refused.value.facts["limit"] == limit


async def test_unknown_process_is_not_found_in_words_that_say_where(node: OneNode) -> None:
    with pytest.raises(
        NotFound, match=r"process wishes is not deployed in environment test.* trigger `called`"
    ):
        await submitted(node, a_request("k1", process="wishes"))


async def test_environment_may_be_left_out_while_there_is_only_one(node: OneNode) -> None:
    request = a_request("k1")
    request.environment = ""
    (answer,) = await submitted(node, request)
    assert node.state.executions[ExecutionId(answer.execution)].environment == ENVIRONMENT
    await node.commit_command(put_environment=c.PutEnvironment(environment="prod", digest="2"))
    await node.commit_command(
        activate_version=c.ActivateVersion(environment="prod", process="orders", version="v1")
    )
    with pytest.raises(Conflict, match="prod, test: specify the environment"):
        await submitted(node, request)


@pytest.mark.parametrize(
    ("reason", "error"),
    [
        ("key_conflict", KeyConflict),
        ("too_old", TooOld),
        ("overloaded", Overloaded),
        ("stale_token", StaleToken),
        ("unknown_process", NotFound),
        ("invalid", InvalidInput),
        ("something_new", Unavailable),
    ],
)
def test_refusal_of_the_state_becomes_an_error_of_the_tree(
    reason: str, error: type[MoleculeError]
) -> None:
    answer = submission_result(c.SubmitExecution(execution="e1"), Rejected(reason))
    assert type(answer.refusal) is error


def test_execution_ids_sort_by_time_and_never_repeat() -> None:
    early, late = submitter.new_execution_id(1_000), submitter.new_execution_id(1_001)
    assert early < late
    assert len({submitter.new_execution_id(1_000) for _ in range(100)}) == 100


async def test_an_overlapping_submission_is_refused_with_the_id_of_the_running_execution(
    node: OneNode,
) -> None:
    await node.deploy("poll", overlap="skip")
    (first,) = await submitted(node, a_request("k1", process="poll"))
    (second,) = await submitted(node, a_request("k2", process="poll"))
    assert isinstance(second.refusal, Overlap)
    assert first.execution in second.refusal.message


async def test_priority_of_a_submission_goes_before_that_of_its_process(node: OneNode) -> None:
    await node.deploy("urgent", priority=4)
    request = a_request("k1", "k2", process="urgent")
    request.submissions[0].priority = 7
    answers = await submitted(node, request)
    kept = [node.state.executions[ExecutionId(answer.execution)].priority for answer in answers]
    assert kept == [7, 4]


async def test_refusal_under_load_names_the_limit(tmp_path: Path) -> None:
    async with one_node(tmp_path, Limits(pending_per_process_max=1)) as node:
        await submitted(node, a_request("k1"))
        (refused,) = await submitted(node, a_request("k2"))
    assert isinstance(refused.refusal, Overloaded)
    assert "pending_per_process_max" in refused.refusal.message


async def test_a_backlog_that_no_node_can_run_sheds_nothing(node: OneNode) -> None:
    await node.deploy("elsewhere", zone="far")
    await submitted(node, a_request("k1", process="elsewhere"))
    request = a_request("k2")
    request.is_over_limit = True
    (answer,) = await submitted(node, request)
    assert node.state.lanes
    assert answer.refusal is None


async def test_a_backlog_at_its_running_quota_sheds_nothing(node: OneNode) -> None:
    quota = c.AccessChange(kind=QUOTA_KIND, name=ENVIRONMENT, value=b'{"running":1}')
    await node.commit_command(change_access=c.ChangeAccess(changes=[quota]))
    await submitted(node, a_request("k1", "k2"))
    request = a_request("k3")
    request.is_over_limit = True
    (answer,) = await submitted(node, request)
    assert node.state.lanes
    assert answer.refusal is None


async def test_under_overload_only_known_keys_are_answered(node: OneNode) -> None:
    mixed, new = a_request("k1", "new"), a_request("new")
    backlog = a_request(*(f"k{number}" for number in range(1, 7)))
    mixed.is_over_limit = new.is_over_limit = backlog.is_over_limit = True
    # Nothing is queueing yet, so the gateway's limit alone rejects nothing.
    first, *_ = await submitted(node, backlog)
    answers = await submitted(node, mixed)
    assert answers[0] == SubmissionResult(first.execution, repeated_key=True)
    assert isinstance(answers[1].refusal, Overloaded)
    with pytest.raises(Overloaded, match="submissions_in_flight_max"):
        await submitted(node, new)
    assert len(node.state.executions) == 6
