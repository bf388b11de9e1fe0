"""Every command of an attempt fits into one log entry, however much it has to report."""

from dataclasses import replace

import orjson
import pytest

from molecule.config import Limits
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import (
    Checkpoint,
    Commit,
    Confirmed,
    Finish,
    PlannedIntent,
    StepNote,
)
from molecule.model.codec import payload
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import LimitExceeded, StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.naming.part_ids import make_part_id
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.types.typed_values import tagged
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.node_client.assignment_client import AssignmentClient
from molecule.worker.node_client.cluster_operations import ClusterOperations
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.security.redaction import Redactor
from tests.fakes.executions import documents

LIMITS = Limits()
_ONCE = (Effect.ONCE, 1_000, 9_000)


class RecordingChannel:
    """Applies everything."""

    size_bytes = 0
    word = w.Word()

    async def call(self, message: w.FromWorker) -> w.CallAnswer:
        self.size_bytes = message.ByteSize()
        self.word = message.word
        return w.CallAnswer(done=True, outcomes=[w.WordOutcome(applied=True)])


async def test_a_commit_with_many_long_timeline_rows_fits_into_an_entry() -> None:
    """One that does not would end the execution as FAILED, although all of it was done."""
    heard = RecordingChannel()
    text = "x" * LIMITS.timeline_text_length_max
    note = StepNote("each/told", "log", 1, 1, 1, 1, error=text, detail=text)
    notes = (note,) * LIMITS.timeline_rows_per_execution_max
    end = Finish(ExecutionState.COMPLETED, (), None, (), notes, ())
    await AssignmentClient(heard, "e1", 1, LIMITS).finish(end)
    assert heard.size_bytes < LIMITS.entry_bytes_max


async def test_many_intents_with_long_addresses_fit_into_an_entry() -> None:
    heard = RecordingChannel()
    target = "https://desk/" + "🛫" * LIMITS.timeline_text_length_max
    planned = [
        PlannedIntent(
            EffectKey(f"e1/each/tell/{n}"), "each/tell", str(n), *_ONCE, target, None, True
        )
        for n in range(LIMITS.intents_open_per_execution_max)
    ]
    word = Commit(1, Checkpoint(1, b"", (), ()), (), tuple(planned), (), ())
    await AssignmentClient(heard, "e1", 1, LIMITS).commit(word)
    assert heard.size_bytes < LIMITS.entry_bytes_max // 4
    await AssignmentClient(heard, "e1", 1, LIMITS).commit(replace(word, intents=tuple(planned[:1])))
    (result,) = heard.word.commands[-1].record_intents.intents
    assert result.target == target[: LIMITS.timeline_text_length_max]


async def test_the_end_tells_how_many_documents_came_out() -> None:
    heard = RecordingChannel()
    end = Finish(ExecutionState.COMPLETED, documents(1, 2, 3), None, (), (), ())
    await AssignmentClient(heard, "e1", 1, LIMITS).finish(end)
    assert heard.word.commands[0].end_attempt.documents == 3


async def test_a_confirmation_names_the_checkpoint_of_its_commit() -> None:
    """Held up behind that it would speak of a later try of the same effect."""
    heard = RecordingChannel()
    confirmed = (Confirmed(EffectKey("a"), "failed_definitely"),)
    await AssignmentClient(heard, "e1", 1, LIMITS).commit(
        Commit(1, Checkpoint(7, b"", (), ()), confirmed, (), (), ())
    )
    assert heard.word.commands[0].confirm_effects.sequence == 7


async def test_a_document_that_no_node_takes_is_refused_here() -> None:
    """Its message would end the stream, and with it the worker and all that runs there."""
    heard = RecordingChannel()
    limits = LIMITS.model_copy(update={"document_bytes_max": 50_000})
    with pytest.raises(LimitExceeded, match="document_bytes_max"):
        await AssignmentClient(heard, "e1", 1, limits).put(b"x" * 60_000)
    assert heard.size_bytes == 0


async def test_an_iteration_whose_output_is_too_large_says_what_to_do() -> None:
    limits = Limits(document_bytes_max=100_000)
    end = Finish(ExecutionState.COMPLETED, documents("x" * 100_001), None, (), (), ())
    with pytest.raises(LimitExceeded) as refused:
        await AssignmentClient(RecordingChannel(), make_part_id("e1", 1), 1, limits).finish(end)
    assert "pass_output: false" in refused.value.message
    assert "document_bytes_max" in refused.value.message


async def test_an_output_never_drops_its_tags_to_fit() -> None:
    output = documents([tagged("/9g=", "bytea"), "text"])
    limits = Limits(document_bytes_max=len(payload.encode_documents(output)) - 1)
    client = AssignmentClient(RecordingChannel(), make_part_id("e1", 1), 1, limits)
    end = Finish(ExecutionState.COMPLETED, output, None, (), (), ())
    with pytest.raises(LimitExceeded):
        await client.finish(end)


async def test_an_oversized_dispatch_input_is_refused_in_the_worker() -> None:
    heard = RecordingChannel()
    asked = w.DispatchAsk(input=b"x" * (LIMITS.submission_body_bytes_max + 1))
    outcome = await AssignmentClient(heard, "e1", 1, LIMITS).dispatch(asked)
    assert (outcome.applied, outcome.code) == (False, "submission_body_bytes_max")
    assert heard.size_bytes == 0


async def test_a_dispatch_with_a_stale_token_is_fenced() -> None:
    class Stale(RecordingChannel):
        async def call(self, message: w.FromWorker) -> w.CallAnswer:
            return w.CallAnswer(done=True, outcomes=[w.WordOutcome(code="stale_token")])

    with pytest.raises(Fenced):
        await AssignmentClient(Stale(), "e1", 1, LIMITS).dispatch(w.DispatchAsk())


async def test_an_oversized_notification_is_truncated_and_redacted() -> None:
    heard, redactor = RecordingChannel(), Redactor()
    redactor.learn("chat", "aVerySecretWord")
    people = ClusterOperations(AssignmentClient(heard, "e1", 1, LIMITS, redactor), "e1", 1, 0)
    long = "x" * 10_000_000
    await people.notify(
        "ops",
        severity="info",
        title="There is one",
        text=f"aVerySecretWord {long}",
        labels={"all": long},
        effect_key=EffectKey("k"),
    )
    assert heard.size_bytes < 10_000
    assert "aVerySecretWord" not in heard.word.commands[0].send_notice.notice.text


async def test_a_value_that_no_entry_takes_is_a_limit_of_its_step() -> None:
    """Its message could end the stream, and with it the worker and all that runs there."""
    heard = RecordingChannel()
    queues = ClusterOperations(AssignmentClient(heard, "e1", 1, LIMITS), "e1", 1, 0)
    with pytest.raises(StepError, match="entry_bytes_max was reached") as caught:
        await queues.put_item(
            "parcels",
            "x" * LIMITS.entry_bytes_max,
            key="",
            delay_ms=0,
            effect_key=EffectKey("k"),
        )
    assert caught.value.error_class is ErrorClass.LIMIT
    assert heard.size_bytes == 0


async def test_bytes_that_a_library_kept_in_a_text_end_no_execution() -> None:
    """As in what an old mail server says of a mail that it took."""
    text = b"250 f\xfcr sp\xe4ter".decode(errors="surrogateescape")
    heard = RecordingChannel()
    note = StepNote("send", "mail.send", 1, 1, 1, 1, error=text, detail=text)
    failure = Failure(ErrorClass.DATA, "odd", text)
    end = Finish(ExecutionState.FAILED, (), None, (), (note,), (), failure=failure)
    await AssignmentClient(heard, "e1", 1, LIMITS).finish(end)
    result = heard.word.commands[0].end_attempt
    assert {result.error, result.steps[0].detail} == {r"250 f\udcfcr sp\udce4ter"}
    assert orjson.loads(orjson.dumps(failure.to_dict()))["message"] == result.error
