"""Send an assignment's commands and documents to the node process, retrying until answered.

Commands are idempotent, because checkpoints carry a sequence number and the end of an attempt
carries a fencing token. A command without a definite reply is therefore sent again.

Invariant: a rejection for a stale fencing token ends the attempt without any further command.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import asdict, dataclass
from itertools import chain
from typing import Final, Protocol

from molecule.component.http.http_response import Answer
from molecule.config import Limits
from molecule.data.record_journal.journal import JournalPart
from molecule.data.rows import long_results
from molecule.engine.protocol.events import StoredSignal
from molecule.engine.protocol.failures import escape_invalid
from molecule.engine.protocol.instructions import (
    Awaited,
    Blob,
    Checkpoint,
    Commit,
    Confirmed,
    FailedDocument,
    Finish,
    PartialDelivery,
    PlannedIntent,
    ResumePoint,
    StepNote,
    StepOutput,
)
from molecule.model.codec import payload
from molecule.model.document import Document, DocumentRef, Stored
from molecule.model.errors import Conflict, LimitExceeded, MoleculeError
from molecule.model.naming import part_ids
from molecule.model.naming.ids import EffectKey, SignalId
from molecule.model.records import tally
from molecule.model.records.record_keys import Refusal
from molecule.model.runtime.execution_states import ExecutionState, WaitReason
from molecule.model.runtime.failures import error_details
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.node_client import (
    dead_letter_encoding,
    journal_encoding,
    kernel_lease,
    record_key_encoding,
    step_samples,
)
from molecule.worker.node_client.destination_totals import SentTotals
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.node_client.write_reports import WriteReports
from molecule.worker.security.redaction import Redactor

_PAUSE_S: Final = 0.2
_ENTRY_OVERHEAD_BYTES: Final = 1_024
"""A generous estimate of a log entry's overhead around a command."""
_RESUME_POINT_S: Final = 5.0
"""How long the end of a failed execution waits for its resume point to be stored."""
_RESUME_POINT_PARTS_MAX: Final = 4_096
FENCED_CODES: Final = frozenset({"stale_token", "unknown_execution"})


class NodeCalls(Protocol):
    """The request-reply interface of the stream to the node process."""

    async def call(self, message: w.FromWorker) -> w.CallAnswer:
        """Send a message and wait for the reply."""
        ...


class CommandRejected(Conflict):
    """The cluster rejected a command for a reason other than a stale fencing token."""

    code = "word_refused"


@dataclass(frozen=True, slots=True)
class CommitReceipt:
    """The result of a committed checkpoint."""

    sent_us: int
    """The CLOCK_BOOTTIME at which it was first sent."""
    signals: int | None
    """The answer to its `SignalCheck`. None without a check."""
    refusals: dict[EffectKey, Refusal] | None = None


class AssignmentClient:
    """Sends the commands of one execution under one fencing token."""

    def __init__(
        self,
        calls: NodeCalls,
        execution: str,
        token: int,
        limits: Limits,
        redactor: Redactor | None = None,
        *,
        is_volatile: bool = False,
        is_protected: bool = False,
    ) -> None:
        self._calls = calls
        self._execution = execution
        self._token = token
        self._limits = limits
        self._is_volatile = is_volatile
        self._redactor = redactor or Redactor()
        self._references: tuple[DocumentRef, ...] = ()
        """The references of the last payload. A long list repeats them in every checkpoint."""
        self._encoded_references = b""
        self._standby_needs = 0 if is_protected else None
        """In protected mode, the latest checkpoint, until the standby is known to have it."""
        self.writes = WriteReports()
        self.sent = SentTotals()
        """The requests that the next checkpoint or the end of the attempt will report."""

    async def commit(self, item: Commit) -> CommitReceipt:
        """Commit a checkpoint. Raises `Fenced` or `CommandRejected`."""
        await self._store(item.checkpoint.blobs)
        checkpoint = await self._checkpoint(
            item.checkpoint,
            item.steps,
            item.dead_letters,
            item.answer,
            item.outputs,
            journal=item.journal,
        )
        if item.signal_check is not None:
            body = checkpoint.record_checkpoint
            body.counts_signals = True
            body.approvals.extend(c.Awaited(**asdict(one)) for one in item.signal_check.approvals)
        confirmations = self._confirmations(item.confirmations, item.checkpoint.sequence)
        commands = [
            *confirmations,
            checkpoint,
            *self._intents(item.intents, item.checkpoint.sequence),
        ]
        sent_us = kernel_lease.boottime_us()
        outcomes = await self._send_commands(commands, report=checkpoint)
        if any(outcome.answer == WaitReason.STANDBY for outcome in outcomes):
            self._standby_needs = item.checkpoint.sequence
        signals = outcomes[len(confirmations)].value if item.signal_check is not None else ""
        refused = outcomes[-1].value if any(one.record for one in item.intents) else ""
        refusals = record_key_encoding.refusals(refused) if refused else None
        return CommitReceipt(sent_us, int(signals) if signals else None, refusals)

    @property
    def is_ahead_of_standby(self) -> bool:
        """Whether protected mode is on and the standby may lack this attempt's last commit."""
        return self._standby_needs is not None

    async def reach_standby(self) -> bool:
        """Wait until the standby has this attempt's commits; return False if it is unreachable."""
        sequence = self._standby_needs
        ask = w.StandbyAsk(execution=self._execution, token=self._token, sequence=sequence or 0)
        is_stored = (await self._call_with_retry(w.FromWorker(standby_ask=ask))).standby.stored
        if is_stored and self._standby_needs == sequence:
            self._standby_needs = None
        return is_stored

    async def store_resume_point(
        self, point: ResumePoint, upload_batches: Callable[[], Awaitable[None]]
    ) -> c.ResumePoint:
        """Store the documents of a resume point. If that fails, the point holds the reason."""
        stored = c.ResumePoint(
            step=point.step,
            refusal=point.refusal,
            outline_length=point.outline_length,
            outline=point.outline,
            affected_steps=point.affected_steps,
        )
        if (checkpoint := point.checkpoint) is None:
            return stored
        new_bytes = len(checkpoint.position) + sum(len(blob.content) for blob in checkpoint.blobs)
        is_long = len(checkpoint.refers_to) > _RESUME_POINT_PARTS_MAX
        if is_long or new_bytes > self._limits.document_bytes_max:
            stored.refusal = "its documents were too large to keep"
            return stored
        try:
            async with asyncio.timeout(_RESUME_POINT_S):
                await upload_batches()
                await self._store(checkpoint.blobs)
                position = await self.to_payload(checkpoint.position, checkpoint.refers_to)
        except TimeoutError, MoleculeError:
            stored.refusal = "the cluster could not store its documents in time"
        else:
            stored.position.CopyFrom(position)
        return stored

    async def finish(self, item: Finish, resume_point: c.ResumePoint | None = None) -> None:
        """Commit the end of the attempt. Raises `Fenced` or `CommandRejected`."""
        commands = list(self._confirmations(item.confirmations))
        if item.checkpoint is not None:
            await self._store(item.checkpoint.blobs)
            commands.append(await self._checkpoint(item.checkpoint, (), ()))
        end = c.EndAttempt(
            execution=self._execution,
            token=self._token,
            state=item.state.value,
            reason=self.sanitize(item.reason),
            error_code=item.failure.code if item.failure else "",
            error=self.sanitize(item.failure.message) if item.failure else "",
            documents_failed=item.documents_failed,
            dead_letters=await self._dead_letters(item.dead_letters),
            wait_ms=item.wait_ms,
            step=item.step,
            wait_until_ms=item.wait_until_ms,
            awaited=[c.Awaited(**asdict(one)) for one in item.awaited],
            until_released=_until_released(item),
            gate=item.gate,
            documents=item.document_count,
            samples=await self._samples(item.outputs),
            resume_point=resume_point,
        )
        if item.journal:
            await self._stage(item.journal)
        add_progress(end, item, await self._redactor.notes_async(item.steps), self._limits)
        if item.failure is not None and item.failure.details:
            details = error_details.encode(item.failure.details, self.sanitize)
            # A doubt may be resolved, and must not be taken for the cause of a later failure.
            is_doubt = item.state is ExecutionState.IN_DOUBT
            name = error_details.DOUBT_SAMPLE_NAME if is_doubt else error_details.SAMPLE_NAME
            end.samples.add(step=name, content=details)
        if item.rows is not None:
            end.rows.read, end.rows.written = item.rows
        if item.documents:
            end.result.CopyFrom(await self._result_payload(item))
        commands.append(c.Command(version=1, end_attempt=end))
        await self._send_commands(commands, report=commands[-1])

    async def _result_payload(self, item: Finish) -> c.Payload:
        documents: Sequence[Document] = item.documents
        content = payload.encode_documents(documents)
        if len(content) > self._limits.document_bytes_max:
            if part_ids.parent_of(self._execution) is not None:
                error = LimitExceeded(
                    limit="document_bytes_max",
                    allowed=self._limits.document_bytes_max,
                    asked=len(content),
                )
                error.message = (
                    f"the output of this iteration is too large to pass on: {error.message}; "
                    "discard it with `pass_output: false`"
                )
                raise error
            documents = [long_results.summary(documents)]
            content = payload.encode_documents(documents)
        stored = (one.value.parts for one in documents if isinstance(one.value, Stored))
        return await self.to_payload(content, dict.fromkeys(chain.from_iterable(stored)))

    async def hand_back(self, last_commit: Commit | None, *, reason: str) -> None:
        """Return the execution to the cluster as PENDING, so that it is assigned again.

        The checkpoint in `last_commit` is saved, but its intents are not.
        """
        commands: list[c.Command] = []
        if last_commit is not None:
            await self._store(last_commit.checkpoint.blobs)
            commands = [
                *self._confirmations(last_commit.confirmations),
                await self._checkpoint(
                    last_commit.checkpoint,
                    last_commit.steps,
                    last_commit.dead_letters,
                    last_commit.answer,
                    last_commit.outputs,
                    journal=last_commit.journal,
                ),
            ]
        end = c.EndAttempt(
            execution=self._execution,
            token=self._token,
            state=ExecutionState.PENDING.value,
            reason=reason,
        )
        commands.append(c.Command(version=1, end_attempt=end))
        await self._send_commands(commands, report=commands[-1])

    async def fetch(self, reference: c.DocumentRef) -> bytes:
        """Return the bytes of a stored payload."""
        answer = await self._call_with_retry(
            w.FromWorker(document_get=w.DocumentGet(reference=reference))
        )
        return answer.content

    @property
    def signal_body_bytes_max(self) -> int:
        """The size limit for the payload of a signal that this execution sends."""
        return self._limits.signal_body_bytes_max

    async def signal(self, arrived: w.SignalArrived) -> StoredSignal:
        """Convert a signal delivered to this execution, fetching its payload if necessary."""
        source = arrived.payload
        is_stored = source.WhichOneof("body") == "stored"
        content = await self.fetch(source.stored) if is_stored else source.inline
        value = payload.decode_value(content) if content else None
        awaited = Awaited(arrived.name, arrived.correlation)
        result = await self._result(arrived.result) if arrived.HasField("result") else ()
        return StoredSignal(SignalId(arrived.id), awaited, value, arrived.arrived_at_ms, result)

    async def _result(self, source: c.Payload) -> tuple[Document, ...]:
        is_stored = source.WhichOneof("body") == "stored"
        content = await long_results.expand(
            await self.fetch(source.stored) if is_stored else source.inline,
            lambda part: self.fetch(_reference(part)),
            asyncio.to_thread,
            bytes_max=self._limits.document_bytes_max,
        )
        return decode(content)

    async def ask(self, command: c.Command) -> w.WordOutcome:
        """Send one command and return its outcome, applied or not. Raises `Fenced`."""
        if command.ByteSize() > self._limits.entry_bytes_max - _ENTRY_OVERHEAD_BYTES:
            # Reject locally, because the message could exceed the size limit of the stream to the
            # node.
            return w.WordOutcome(code="limit", message="limit=entry_bytes_max")
        answer = await self._call_with_retry(w.FromWorker(word=w.Word(commands=[command])))
        outcome = answer.outcomes[0]
        if not outcome.applied and outcome.code in FENCED_CODES:
            raise Fenced
        return outcome

    async def query(self, message: w.FromWorker) -> w.CallAnswer:
        """Send a message that changes nothing, and repeat it until the cluster answers."""
        return await self._call_with_retry(message)

    async def group_name(self, group: str) -> str:
        """Return the committed `name` of a trigger's group, or "" if there is no such group."""
        request = w.FromWorker(group_get=w.GroupGet(group=group))
        return (await self._call_with_retry(request)).group.name

    async def dispatch(self, request: w.DispatchAsk) -> w.WordOutcome:
        """Request the start of another execution and return the outcome. Raises `Fenced`."""
        limit, allowed = "submission_body_bytes_max", self._limits.submission_body_bytes_max
        if len(request.input) > allowed:
            # Reject locally, because the message would exceed the size limit of the stream to the
            # node.
            return w.WordOutcome(code=limit, message=f"the input exceeds {limit} ({allowed} bytes)")
        answer = await self._call_with_retry(w.FromWorker(dispatch=request))
        outcome = answer.outcomes[0]
        if not outcome.applied and outcome.code in FENCED_CODES:
            raise Fenced
        return outcome

    async def _send_commands(
        self, commands: Sequence[c.Command], *, report: c.Command
    ) -> Sequence[w.WordOutcome]:
        """Send commands. `report` is the one of them that carries the totals of sent requests."""
        sent = self.sent.take()
        body = report.end_attempt if report.HasField("end_attempt") else report.record_checkpoint
        if sent:
            body.sent_to.extend(sent)
        if self.writes:
            self.writes.fill(body.writes)
        outcomes: Sequence[w.WordOutcome] = ()
        message = w.FromWorker()
        for command in commands:
            message.word.commands.add().CopyFrom(command)
        try:
            answer = await self._call_with_retry(message)
            outcomes = answer.outcomes
            for outcome in outcomes:
                if not outcome.applied:
                    _raise_for(outcome.code, outcome.message)
        except CommandRejected:
            results = zip(commands, outcomes, strict=False)
            if not any(command is report and outcome.applied for command, outcome in results):
                self.sent.add(sent)  # The command that fails the execution reports them instead.
            raise
        if self.writes:
            self.writes.acknowledge(body.writes)
        return outcomes

    async def _store(self, blobs: Iterable[Blob]) -> None:
        for blob in blobs:
            await self.put(blob.content)

    async def to_payload(self, content: bytes, refers_to: Iterable[DocumentRef] = ()) -> c.Payload:
        """Return a payload for `content`: inline if it is small, otherwise a document reference.

        Large content is first stored on a majority of voters. `refers_to` lists the stored
        documents that the content refers to.
        """
        references = tuple(refers_to)
        if references != self._references:
            named = c.Payload(refers_to=map(_reference, references))
            self._references, self._encoded_references = references, named.SerializeToString()
        result = c.Payload.FromString(self._encoded_references)
        if len(content) <= self._limits.payload_inline_bytes_max:
            result.inline = content
        else:
            result.stored.CopyFrom(await self.put(content))
        return result

    async def put(self, content: bytes) -> c.DocumentRef:
        """Store bytes on a majority of voters, and return a reference to them.

        The bytes are kept only temporarily unless a command refers to them. Raises `LimitExceeded`
        if they are too large.
        """
        check_size(content, self._limits)
        put = w.DocumentPut(execution=self._execution, token=self._token, content=content)
        return (await self._call_with_retry(w.FromWorker(document_put=put))).reference

    async def _call_with_retry(self, message: w.FromWorker) -> w.CallAnswer:
        """Resend a message until it gets a definite reply or the stream ends."""
        # Known limit: if the node keeps failing this call because of its own bug, the retries end
        # only at the execution's timeout, or never if it has none.
        while True:
            answer = await self._calls.call(message)
            if answer.done:
                return answer
            if answer.definite and answer.code not in _TRANSIENT_CODES:
                _raise_for(answer.code, answer.message)
            await asyncio.sleep(_PAUSE_S)
            # The stream numbers each message that it is given, so a resend must be a copy.
            sent, message = message, w.FromWorker()
            message.CopyFrom(sent)

    async def _checkpoint(
        self,
        checkpoint: Checkpoint,
        steps: Sequence[StepNote],
        dead_letters: Sequence[FailedDocument],
        answer: Answer | None = None,
        outputs: Sequence[StepOutput] = (),
        *,
        journal: Sequence[JournalPart] = (),
    ) -> c.Command:
        # Fill the command in place, because a constructor serializes and parses its arguments.
        command = c.Command(version=1)
        body = command.record_checkpoint
        body.execution, body.token, body.sequence = (
            self._execution,
            self._token,
            checkpoint.sequence,
        )
        body.position.CopyFrom(await self.to_payload(checkpoint.position, checkpoint.refers_to))
        body.undo, body.caught_errors = checkpoint.undo, checkpoint.caught_errors
        body.tally = tally.pack(checkpoint.tally)
        if checkpoint.partial_delivery is not None:
            body.partial_delivery.CopyFrom(_delivery(checkpoint.partial_delivery))
        if steps:
            body.steps.extend(step_records(await self._redactor.notes_async(steps), self._limits))
        if dead_letters:
            body.dead_letters.extend(await self._dead_letters(dead_letters))
        if checkpoint.consumed:
            body.consumed.extend(checkpoint.consumed)
        if (response := _http_answer(answer)) is not None:
            body.answer.CopyFrom(response)
        if outputs:
            body.samples.extend(await self._samples(outputs))
        if journal:
            await self._stage(journal, checkpoint.sequence)
            body.journal.extend(journal_encoding.inline(journal, self._limits))
        return command

    async def _stage(self, journal: Sequence[JournalPart], sequence: int = 0) -> None:
        """Send journal parts ahead of their command, if they do not fit in it."""
        if journal_encoding.fits_inline(journal, self._limits):
            return
        groups = journal_encoding.staged(journal, self._limits)
        while parts := await asyncio.to_thread(lambda: next(groups, None)):
            body = c.StageJournal(
                execution=self._execution, token=self._token, sequence=sequence, parts=parts
            )
            outcome = await self.ask(c.Command(version=1, stage_journal=body))
            if not outcome.applied:
                _raise_for(outcome.code, outcome.message)

    async def _samples(self, outputs: Sequence[StepOutput]) -> list[c.StepSample]:
        # Redacting a large document takes long enough to endanger the lease.
        return (
            await asyncio.to_thread(step_samples.encode, outputs, self._redactor, self._limits)
            if outputs
            else []
        )

    def _confirmations(self, confirmed: Sequence[Confirmed], sequence: int = 0) -> list[c.Command]:
        """Build the command that records these effects as confirmed, if there are any.

        `sequence` is the sequence number of the accompanying checkpoint, or 0 if the attempt is
        ending.
        """
        if not confirmed:
            return []
        command = c.Command(version=1)
        body = command.confirm_effects
        body.execution, body.token, body.sequence = self._execution, self._token, sequence
        record_key_encoding.add_confirmations(body, confirmed)
        return [command]

    def _intents(self, planned: Sequence[PlannedIntent], sequence: int) -> list[c.Command]:
        if not planned:
            return []
        longest = self._limits.entry_bytes_max // _SHARE_OF_TARGETS // len(planned)
        distinct = {intent.target for intent in planned}
        targets = {target: _truncate(self.sanitize(target), longest) for target in distinct}
        command = c.Command(version=1)
        body = command.record_intents
        # The sequence number keeps a delayed copy of this command from reopening a finished effect.
        body.execution, body.token, body.sequence = self._execution, self._token, sequence
        for intent in planned:
            message = body.intents.add(
                effect_key=intent.effect_key,
                step=intent.step,
                document=intent.document,
                effect=intent.effect.value,
                timeout_ms=intent.under_way_ms,
                target=targets[intent.target],
                request=_reference(intent.request) if intent.request else None,
                verifiable=intent.verifiable,
            )
            if intent.record is not None:
                record_key_encoding.fill_key(message.record, intent.record)
        return [command]

    async def _dead_letters(self, failed: Sequence[FailedDocument]) -> list[c.DeadLetter]:
        """Encode dead letters, inline only while their total size leaves room in the log entry."""
        if not failed:
            return []
        is_long = sum(one.count for one in failed) >= dead_letter_encoding.BATCH_FROM
        pending = dead_letter_encoding.encode(
            self._redactor.dead_letters(failed),
            self.sanitize,
            in_batches=is_long and not self._is_volatile,
        )
        messages = []
        free_bytes = self._limits.entry_bytes_max // 4
        # Redacting and encoding could block the event loop for longer than the lease.
        while encoded := await asyncio.to_thread(lambda: next(pending, None)):
            message, content = encoded
            free_bytes -= len(content)
            if message.count or free_bytes < 0:
                message.payload.stored.CopyFrom(await self.put(content))
            else:
                message.payload.MergeFrom(await self.to_payload(content))
            messages.append(message)
        return messages

    def sanitize(self, text: str) -> str:
        """Return `text` with secrets redacted, truncated to the length that the cluster stores."""
        most = self._limits.timeline_text_length_max
        # Truncate first, because scanning a very long text would block the event loop.
        return self._redactor.text(escape_invalid(text[: 2 * most]))[:most]


_SHARE_OF_TARGETS: Final = 32
"""The intents of one command share a budget for their target descriptions: the maximum log entry
size divided by this number, in characters. A character may take four bytes, and a command may have
a thousand intents.
"""
_MARK_LENGTH_MAX: Final = 40
"""The maximum length of the marker that replaces truncated text."""
_TRANSIENT_CODES: Final = frozenset(
    {"no_leader", "overloaded", "draining", "storage_full", "unavailable"}
)
"""Definite but temporary rejections, which are retried like every indefinite reply."""


def check_size(content: bytes, limits: Limits) -> None:
    """Reject an oversized document locally, as sending it would end the stream and the worker."""
    if len(content) > limits.document_bytes_max:
        raise LimitExceeded(
            limit="document_bytes_max", allowed=limits.document_bytes_max, asked=len(content)
        )


def decode(content: bytes) -> tuple[Document, ...]:
    """Decode the documents of a submission; empty content has none."""
    return payload.decode_documents(content) if content else ()


def _until_released(item: Finish) -> bool:
    """Return True if the attempt ends in WAITING with no time or signal to wait for.

    Only the leader can end such a wait.
    """
    is_untimed = not item.wait_ms and not item.wait_until_ms and not item.awaited
    return item.state is ExecutionState.WAITING and is_untimed


def _raise_for(code: str, message: str) -> None:
    if code in FENCED_CODES:
        raise Fenced
    raise CommandRejected(f"{code}: {message}" if message else code)


def add_progress(
    end: c.EndAttempt, item: Finish, redacted_steps: Sequence[StepNote], limits: Limits
) -> None:
    """Add what every kind of run reports: its timeline, caught errors and HTTP response."""
    end.steps.extend(step_records(redacted_steps, limits))
    if item.journal:
        end.journal.extend(journal_encoding.inline(item.journal, limits))
    end.caught_errors, end.tally = item.caught_errors, tally.pack(item.tally)
    if item.partial_delivery is not None:
        end.partial_delivery.CopyFrom(_delivery(item.partial_delivery))
    if item.held is not None:
        end.held_back.steps.extend(item.held.reasons)
        end.held_back.effects.extend(map(bytes.fromhex, sorted(item.held.effects)))
        end.held_back.all_claims = item.held.all_claims
        for step, positions in item.held.undelivered.items():
            end.held_back.undelivered.add(step=step, positions=sorted(positions))
    if (answer := _http_answer(item.answer)) is not None:
        end.answer.CopyFrom(answer)


def _delivery(report: PartialDelivery) -> c.PartialDelivery:
    sent = (c.SentChanges(step=step, changes=changes) for step, changes in report.sent.items())
    return c.PartialDelivery(reserves_keys=report.reserves_keys, sent=sent)


def _http_answer(answer: Answer | None) -> c.HttpAnswer | None:
    """Convert the response of a `respond` step, if there is one."""
    if answer is None:
        return None
    headers = [c.HttpHeader(name=name, value=value) for name, value in answer.headers]
    return c.HttpAnswer(status=answer.status, headers=headers, body=answer.body)


def _reference(reference: DocumentRef) -> c.DocumentRef:
    return c.DocumentRef(digest=reference.digest, size_bytes=reference.size_bytes)


def step_records(notes: Sequence[StepNote], limits: Limits) -> list[c.StepRecord]:
    """Convert timeline entries, truncating their text if they would not fit in one log entry."""
    records = [_step(note, limits.timeline_text_length_max) for note in notes]
    free_bytes = limits.entry_bytes_max // 2
    if sum(record.ByteSize() for record in records) <= free_bytes:
        return records
    # Each record has two strings, with at most four bytes per character.
    return [_step(note, free_bytes // len(notes) // 8) for note in notes]


def _step(note: StepNote, longest: int) -> c.StepRecord:
    return c.StepRecord(
        step=note.step,
        type=note.type,
        started_at_ms=note.started_at_ms,
        duration_us=note.duration_us,
        documents_in=note.documents_in,
        documents_out=note.documents_out,
        retries=note.retries,
        error=note.error and _truncate(note.error, longest),
        error_code=note.error_code,
        detail=_truncate(note.detail, longest),
        read_digest=note.read_digest,
    )


def _truncate(text: str, longest: int) -> str:
    """Return `text`, or its beginning followed by the number of omitted characters."""
    text = escape_invalid(text)
    if len(text) <= longest:
        return text
    kept_length = max(0, longest - _MARK_LENGTH_MAX)
    return f"{text[:kept_length]}… ({len(text) - kept_length} more characters)"[:longest]
