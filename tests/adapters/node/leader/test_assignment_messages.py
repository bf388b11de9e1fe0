"""What travels with an assignment: enough to begin, or to go on where another node stopped."""

from molecule.cluster.state.cluster_state import RULES_VERSION
from molecule.config import Limits
from molecule.model.naming.ids import ExecutionId, NodeId
from molecule.model.naming.signal_names import CORRELATION_LENGTH_MAX, NAME_LENGTH_MAX
from molecule.node.leader import assignment_messages
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.one_node import NOW_MS, SETTINGS_DIGEST, OneNode


async def message(node: OneNode, name: str = "e1") -> w.RunExecution:
    execution = node.state.executions[ExecutionId(name)]
    return assignment_messages.run_message(
        node.state,
        await node.store.payloads(assignment_messages.required_payloads(node.state, execution)),
        execution,
    )


async def test_first_delivery_carries_the_input_and_where_to_run_it(node: OneNode) -> None:
    token = await node.start("e1")
    assert await message(node) == w.RunExecution(
        waits_for_targets=True,
        workload="background",
        execution="e1",
        token=token,
        attempt=1,
        process="orders",
        version="v1",
        environment="test",
        environment_digest=SETTINGS_DIGEST,
        input=b"[]",
        submitted_at_ms=NOW_MS,
        origin="e1",
        cluster_time_ms=NOW_MS,
        batches=True,
        rules=RULES_VERSION,
    )


async def test_an_assignment_may_repeat_effects_when_the_previous_owner_died(node: OneNode) -> None:
    """Else it would take what that one did behind its last checkpoint for something new."""
    token = await node.start("e1")
    assert not (await message(node)).may_repeat
    held = c.ReportWorkerDeath.Held(execution="e1", token=token)
    incarnation = node.state.nodes[NodeId("n1")].incarnation
    death = c.ReportWorkerDeath(node="n1", incarnation=incarnation, worker="w1", held=[held])
    await node.commit_command(report_worker_death=death)
    assert (await message(node)).may_repeat


async def test_input_in_the_documents_travels_as_its_reference(node: OneNode) -> None:
    reference = c.DocumentRef(digest="ab" * 32, size_bytes=70_000)
    await node.start("e1", input=c.Payload(stored=reference))
    run = await message(node)
    assert (run.input, run.input_ref.stored) == (b"", reference)


async def test_delivery_after_a_checkpoint_carries_its_position(node: OneNode) -> None:
    token = await node.start("e1")
    await node.commit_command(
        record_checkpoint=c.RecordCheckpoint(
            execution="e1", token=token, sequence=1, position=c.Payload(inline=b"here")
        )
    )
    run = await message(node)
    assert (run.sequence, run.position) == (1, b"here")


async def test_an_assignment_includes_the_open_intents(node: OneNode) -> None:
    token = await node.start("e1")
    intent = c.Intent(
        effect_key="k",
        step="tell",
        effect="once",
        timeout_ms=5_000,
        request=c.DocumentRef(digest="ab" * 32, size_bytes=9),
    )
    await node.commit_command(
        record_intents=c.RecordIntents(execution="e1", token=token, intents=[intent])
    )
    (known,) = (await message(node)).open_intents
    assert (known.intent.effect_key, known.token) == ("k", token)
    assert known.intent.request == intent.request


async def test_deadline_travels_as_the_time_that_is_left(node: OneNode) -> None:
    await node.deploy("hurried", timeout_ms=10_000)
    await node.start("e1", process="hurried")
    node.at_ms += 4_000
    await node.submit("another")
    assert (await message(node)).deadline_in_ms == 6_000


async def test_deadline_that_has_passed_leaves_one_millisecond_not_none(node: OneNode) -> None:
    await node.deploy("hurried", timeout_ms=10_000)
    await node.start("e1", process="hurried")
    node.at_ms += 60_000
    await node.submit("another")
    assert (await message(node)).deadline_in_ms == 1


async def test_an_isolated_process_runs_alone_from_its_first_attempt(node: OneNode) -> None:
    await node.deploy("apart", isolation="process")
    await node.start("e1", process="apart")
    run = await message(node)
    assert (run.attempt, run.alone, run.careful) == (1, True, False)


async def test_after_the_death_of_a_worker_local_steps_run_one_at_a_time(node: OneNode) -> None:
    token = await node.start("e1")
    held = c.ReportWorkerDeath.Held(execution="e1", token=token)
    await node.commit_command(
        report_worker_death=c.ReportWorkerDeath(node="n1", incarnation=1, held=[held])
    )
    run = await message(node)
    assert (run.alone, run.careful) == (False, True)


def test_the_largest_delivery_fits_into_a_message() -> None:
    limits = Limits()
    run = w.RunExecution(
        execution="e" * 21,
        input=b"x" * limits.payload_inline_bytes_max,
        position=b"x" * limits.payload_inline_bytes_max,
    )
    for number in range(limits.signals_per_execution_max):
        signal = run.signals.add(
            id=f"{number:0{limits.idempotency_key_length_max}}",
            name="n" * NAME_LENGTH_MAX,
            correlation="c" * CORRELATION_LENGTH_MAX,
        )
        signal.payload.inline = b"x" * limits.payload_inline_bytes_max
    for _ in range(limits.intents_open_per_execution_max):
        intent = c.Intent(effect_key="k" * 400, target="t" * limits.timeline_text_length_max)
        run.open_intents.add(intent=intent)
    # What does not fit breaks the session of each node that it is given to, again and again.
    assert p.ToAgent(run=run).ByteSize() < limits.rpc_message_bytes_max


async def test_a_holder_that_does_not_know_of_a_cancel_is_asked_to_give_back(node: OneNode) -> None:
    token = await node.start("e1")
    await node.commit_command(
        record_checkpoint=c.RecordCheckpoint(
            execution="e1", token=token, sequence=1, undo="registered"
        )
    )
    await node.commit_command(cancel_execution=c.CancelExecution(execution="e1"))
    beat = p.Heartbeat(held=[p.Heartbeat.Held(execution="e1", token=token)])
    (asked,) = assignment_messages.stop_messages(node.state.nodes[NodeId("n1")], node.state, beat)
    assert (asked.stop.gives_back, asked.stop.token) == (True, token)
    assert (await message(node)).cancelled
