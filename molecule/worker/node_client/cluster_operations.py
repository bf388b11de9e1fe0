"""The client for operations on key tables, claims, queues and other executions in the cluster.

The commands are sent like all other worker commands, and the cluster decides their outcome.

Invariant: a command that is rejected because a newer checkpoint exists is resent with that
checkpoint's sequence number. It is never abandoned or treated as applied.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from itertools import chain
from typing import Any, Final

from molecule.component.clients.queue_clients import CollectedDocument, TakenItems
from molecule.component.contract import KeyAnswer, RowsWritten, TableChange
from molecule.definition.process.model import BaselinePlan
from molecule.model.codec import lossless_json, payload, shared_values
from molecule.model.document import Document, DocumentRef, Stored
from molecule.model.effect import ErrorClass
from molecule.model.encoding import key_sets
from molecule.model.encoding.uncertain_baselines import is_uncertain
from molecule.model.errors import LimitExceeded, StepError
from molecule.model.naming import queue_names, signal_names
from molecule.model.naming.ids import Digest, DocumentId, EffectKey
from molecule.model.naming.site_addresses import Target
from molecule.model.records.record_keys import ChangeMarking, RecordKey
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.node_client import record_key_encoding, site_event_errors, table_batches
from molecule.worker.node_client.assignment_client import AssignmentClient
from molecule.worker.node_client.key_set_client import KeySetClient, Listing, claim_in_progress

_PAUSE_S: Final = 0.01
_KEY_PARTS_BYTES_MAX: Final = 64 * 1024 * 1024


class ClusterOperations:
    """The client of one attempt for all operations whose target is the cluster.

    It implements `ClusterClient`, `Queues`, `SiteOutbox`, `Collector`, `Comparer`,
    `NotificationClient`, `SignalClient`, `PartStarter` and `Dispatcher`. `sequence` is the sequence
    number of the last checkpoint.
    """

    def __init__(
        self,
        assignment: AssignmentClient,
        execution: str,
        token: int,
        sequence: int,
        *,
        environment: str = "",
        rules: int = shared_values.EQUAL_ROWS_RULES,
    ) -> None:
        self._rules = rules
        self._assignment = assignment
        self._execution = execution
        self.token = token
        self.environment = environment
        self.sequence = sequence
        self._key_parts: dict[DocumentRef, bytes] = {}
        self.baselines: Mapping[str, BaselinePlan] = {}
        """The baselines of the attempt's process version, by the paths of their steps."""
        self.marking: frozenset[str] = frozenset()
        """The steps from which others inherit the keys of records."""
        self._indexes: dict[str, list[int]] = {}
        self.trace = b""
        """The packed parent span for executions started here; empty if tracing is off."""

    @property
    def execution(self) -> str:
        """The ID of this attempt's execution."""
        return self._execution

    async def table(self, change: TableChange, *, effect_key: EffectKey) -> KeyAnswer:
        """Read or change a row."""
        command = c.Command(
            use_table=c.UseTable(change=table_batches.change_to_wire(change, self._rules))
        )
        return await self._apply(command, effect_key)

    async def read_rows(self, reads: Sequence[TableChange]) -> list[KeyAnswer]:
        """Read many rows."""
        return await table_batches.TableBatches(self._apply, self._rules).read(reads)

    async def write_rows(
        self, writes: Sequence[TableChange], *, effect_key: EffectKey | Sequence[EffectKey]
    ) -> RowsWritten:
        """Change many rows in order, until a change fails."""
        return await table_batches.TableBatches(self._apply, self._rules).write(writes, effect_key)

    async def claim(
        self, scope: str, key: str, *, window_ms: int, wait: bool, effect_key: EffectKey
    ) -> KeyAnswer:
        """Claim a key for this effect."""
        body = c.ClaimKey(scope=scope, key=key, window_ms=window_ms, wait=wait)
        while True:
            answer = await self._apply(c.Command(claim_key=body), effect_key)
            if answer.answer != key_sets.SETS:
                return answer
            listing = Listing.of(answer)
            for claims in listing.sets:
                effect = key_sets.find(await self._key_part(claims.parts[0]), listing.key)
                if effect not in (None, key_sets.digest(effect_key.encode()), *claims.released):
                    if error := claims.holder.conflict(self._execution, wait=wait):
                        raise error
                    return KeyAnswer("duplicate", claims.holder.execution)
            body.checked_serial = listing.sets[-1].serial

    async def _key_part(self, part: DocumentRef) -> bytes:
        content = self._key_parts.get(part) if part.size_bytes else b""
        if content is None:
            content = await self.fetch_part(part)
            if sum(map(len, self._key_parts.values())) < _KEY_PARTS_BYTES_MAX:
                self._key_parts[part] = content
        return content

    def key_sets(self, name: EffectKey) -> KeySetClient:
        """Return the client for the key sets of one list."""
        return KeySetClient(self._apply, name)

    async def put_item(
        self,
        queue: str,
        value: str,
        *,
        key: str,
        delay_ms: int,
        effect_key: EffectKey,
    ) -> None:
        """Put a value into a queue."""
        tags = shared_values.tags_in(value)
        value = shared_values.as_item(value)
        command = c.Command(
            put_item=c.PutItem(queue=queue, value=value, tags=tags, key=key, delay_ms=delay_ms)
        )
        await self._apply(command, effect_key)

    async def send_event(
        self, target: Target, value: str, *, key: str, effect_key: EffectKey
    ) -> None:
        """Put an event for another cluster into the outbox."""
        command = c.Command(
            send_site_event=c.SendSiteEvent(
                **target._asdict(), value=value, tags=shared_values.tags_in(value), key=key
            )
        )
        outcome = await self._send(command, effect_key)
        if not outcome.applied:
            error = site_event_errors.explain(outcome, self.environment, target.site)
            raise error or _rejection_error(outcome.code, outcome.message)

    async def send_signal(
        self, execution: str, name: str, value: str, *, correlation: str, effect_key: EffectKey
    ) -> None:
        """Send a signal to an execution of the same environment."""
        content = payload.encode_value(lossless_json.loads_stored(value), in_order=True)
        if len(content) > self._assignment.signal_body_bytes_max:
            raise _rejection_error("limit", "limit=signal_body_bytes_max")
        try:
            stored = await self._assignment.to_payload(content)
        except LimitExceeded as error:
            raise _too_large(error) from None
        compared = payload.encode_value(lossless_json.normalize(lossless_json.loads_stored(value)))
        signal = c.SignalExecution(
            execution=execution,
            name=name,
            correlation=correlation,
            body_digest=signal_names.body_digest(name, correlation, compared),
            payload=stored,
        )
        outcome = await self._send(c.Command(send_signal=c.SendSignal(signal=signal)), effect_key)
        if cause := _SIGNAL_REJECTIONS.get(outcome.code):
            text = f"cannot send the signal {name} to the execution {execution!r}: {cause}"
            raise StepError(text, error_class=ErrorClass.DATA, error_code=outcome.code)
        if not outcome.applied:
            raise _rejection_error(outcome.code, outcome.message)

    async def notify(
        self,
        route: str,
        *,
        severity: str,
        title: str,
        text: str,
        labels: Mapping[str, str],
        effect_key: EffectKey,
    ) -> None:
        """Send a notification, with long text truncated."""
        sanitize = self._assignment.sanitize
        notice = c.Notice(
            route=route,
            severity=severity,
            title=sanitize(title),
            text=sanitize(text),
            labels={name: sanitize(value) for name, value in labels.items()},
        )

        command = c.Command(send_notice=c.SendNotice(notice=notice))
        await self._apply(command, effect_key)

    async def take_items(
        self, queue: str, *, count: int, tries: int, effect_key: EffectKey
    ) -> TakenItems:
        """Take the next items of a queue."""
        command = c.Command(take_items=c.TakeItems(queue=queue, count=count, tries=tries))
        answer = await self._apply(command, effect_key)
        values = tuple(shared_values.decode_items(answer.value, answer.tags))
        types = shared_values.lone_item_types(values, answer.tags)
        return TakenItems(values, is_older=answer.answer == queue_names.TAKEN_OLDER, types=types)

    async def collect(self, added: CollectedDocument, *, effect_key: EffectKey) -> str:
        """Add a document to the list that a `collect` step gathers across executions."""
        # Make the id unique: other executions use the same document ids, which appear in effect
        # keys.
        unique_id = DocumentId(f"{self._execution}-{added.document.id.replace('.', '-')}")
        # The cluster concatenates these fragments into a list without parsing them.
        (entry,) = payload.to_entries([replace(added.document, id=unique_id)])
        tags = entry.pop(payload.TAGS, "")
        value = added.document.value
        refers_to = [
            c.DocumentRef(digest=part.digest, size_bytes=part.size_bytes)
            for part in (value.parts if isinstance(value, Stored) else ())
        ]

        command = c.Command(
            collect_document=c.CollectDocument(
                step=added.step,
                key=added.key,
                document=payload.encode_value(entry, in_order=True).decode(),
                tags=tags,
                count=added.count,
                last=added.is_last,
                timeout_ms=added.timeout_ms,
                refers_to=refers_to,
            )
        )
        return (await self._apply(command, effect_key)).value

    def receivers(self, step: str) -> Sequence[str]:
        """Return the names of the `once` steps that get a `diff` step's changes."""
        return self.baselines[step].receivers if step in self.baselines else ()

    def change_marking(self, step: str) -> ChangeMarking | None:
        """Return how a `diff` step that has compared its list marks the changes, if it does."""
        if step not in self._indexes:
            return None
        return ChangeMarking(self.baselines[step].heirs, *self._indexes[step])

    async def compare(
        self,
        step: str,
        new_set: bytes,
        *,
        effect_key: EffectKey,
        parts: Sequence[DocumentRef] = (),
        stage: str = "",
    ) -> bytes:
        """Store a `diff` step's new encoded list, which may refer to `parts`; see `Comparer`."""
        stored = await self.keep_part(new_set)
        first, *rest = (
            c.DocumentRef(digest=one.digest, size_bytes=one.size_bytes) for one in (stored, *parts)
        )
        body = c.CompareSet(step=step, set=first, refers_to=rest, stage=stage)
        path = step.partition("@")[0]
        if (plan := self.baselines.get(path)) is not None:
            body.name = plan.name + step.removeprefix(path)
            body.has_target, body.source = plan.has_target, plan.source
            if plan.source:
                names = (one.name for one in self.baselines.values())
                body.names_in_use.extend(sorted({*self.baselines, *names}))
        body.is_indexed = step in self.marking and not stage
        answer = (await self._apply(c.Command(compare_set=body), effect_key)).value
        if answer.startswith("@"):
            indexes, _, answer = answer[1:].partition("\n")
            self._indexes[step] = list(map(int, indexes.split()))
        if stage or not answer:
            return b""
        if is_uncertain(answer.encode()):
            return answer.encode()
        digest, _, size = answer.partition(" ")
        if digest == stored.digest:
            return new_set
        return await self.fetch_part(DocumentRef(Digest(digest), int(size)))

    async def keep_part(self, content: bytes) -> DocumentRef:
        """Store content that a command is about to refer to."""
        try:
            reference = await self._assignment.put(content)
        except LimitExceeded as error:
            raise _too_large(error) from None
        return DocumentRef(Digest(reference.digest), reference.size_bytes)

    async def fetch_part(self, part: DocumentRef) -> bytes:
        """Return stored content."""
        reference = c.DocumentRef(digest=part.digest, size_bytes=part.size_bytes)
        return await self._assignment.fetch(reference)

    async def dispatch(
        self,
        process: str,
        content: bytes,
        *,
        wait: bool,
        effect_key: EffectKey,
        record: RecordKey | None = None,
    ) -> str:
        """Start another execution."""

        async def ask(sequence: int) -> w.WordOutcome:
            request = w.DispatchAsk(
                execution=self._execution,
                token=self.token,
                sequence=sequence,
                effect_key=effect_key,
                environment=self.environment,
                process=process,
                input=content,
                wait=wait,
                trace=self.trace,
            )
            if record is not None:
                record_key_encoding.fill_key(request.record, record)
            return await self._assignment.dispatch(request)

        outcome = await self._retry_on_stale_sequence(ask)
        if not outcome.applied:
            raise _dispatch_error(outcome.code, outcome.message)
        return outcome.value

    async def start(self, process: str, document: Document, *, effect_key: EffectKey) -> str:
        """Start another execution with one document, without waiting for it."""
        content = payload.encode_documents([document])
        return await self.dispatch(process, content, wait=False, effect_key=effect_key)

    async def begin_part(
        self, step: str, documents: Sequence[Mapping[str, Any]], *, effect_key: EffectKey
    ) -> str:
        """Start a child execution for one `foreach` iteration, and return its id."""
        stored = (
            document["value"].parts
            for document in documents
            if isinstance(document["value"], Stored)
        )
        try:
            content = payload.encode_value(documents, in_order=True)
            input_payload = await self._assignment.to_payload(content, chain.from_iterable(stored))
        except LimitExceeded as error:
            raise _too_large(error) from None

        command = c.Command(begin_part=c.BeginPart(step=step, input=input_payload))
        outcome = await self._send(command, effect_key)
        if outcome.applied:
            return outcome.value
        # Too many children were started since the last checkpoint; a retry succeeds after the next
        # one.
        raise _rejection_error(
            "overloaded" if outcome.code == "limit" else outcome.code, outcome.message
        )

    async def _apply(self, command: c.Command, effect_key: EffectKey) -> KeyAnswer:
        outcome = await self._send(command, effect_key)
        if not outcome.applied:
            raise _rejection_error(outcome.code, outcome.message)
        return KeyAnswer(outcome.answer, outcome.value, tags=outcome.tags)

    async def _send(self, template: c.Command, effect_key: EffectKey) -> w.WordOutcome:
        """Send a command, adding the fields that identify this attempt and effect."""

        def ask(sequence: int) -> Awaitable[w.WordOutcome]:
            command = c.Command(version=1)
            command.MergeFrom(template)
            body = getattr(command, command.WhichOneof("kind") or "")
            body.execution, body.token = self._execution, self.token
            body.sequence, body.effect_key = sequence, effect_key
            return self._assignment.ask(command)

        return await self._retry_on_stale_sequence(ask)

    async def _retry_on_stale_sequence(
        self, ask: Callable[[int], Awaitable[w.WordOutcome]]
    ) -> w.WordOutcome:
        sequence = self.sequence
        while True:
            outcome = await ask(sequence)
            if outcome.applied or outcome.code != "stale_sequence":
                return outcome
            sequence = outcome.current
            await asyncio.sleep(_PAUSE_S)


_SIGNAL_REJECTIONS: Final = {
    "unknown_receiver": "this environment has no such execution; check `execution`",
    "receiver_finished": "it has already finished; check the `timeout` of its `await` step",
    "key_conflict": "it has a different signal with the same effect key; check `effect_key`",
}

_TRANSIENT_CODES: Final = frozenset({"overloaded", "storage_full", "draining"})
"""Rejection codes which mean that the cluster is temporarily not accepting new work."""


def _too_large(error: LimitExceeded) -> StepError:
    return StepError(error.message, error_class=ErrorClass.LIMIT, error_code="document_bytes_max")


def _dispatch_error(code: str, message: str) -> StepError:
    error = ErrorClass.DATA
    if code in _TRANSIENT_CODES:
        error = ErrorClass.TRANSIENT_DEFINITE
    elif code in ("limit", "limit_exceeded") or code.endswith("_max"):
        error = ErrorClass.LIMIT
    elif code == "waits_for_itself":
        error = ErrorClass.PERMANENT
    return StepError(message or code, error_class=error, error_code=code)


def _rejection_error(code: str, message: str) -> StepError:
    if code == "under_way":
        return claim_in_progress(message)
    if code in _TRANSIENT_CODES:
        text = "the cluster is not accepting new work at the moment"
        return StepError(text, error_class=ErrorClass.TRANSIENT_DEFINITE, error_code=code)
    if code == "queue_full":
        text = f"the queue is full: the limit {message.partition('=')[2] or code} was reached"
        return StepError(text, error_class=ErrorClass.TRANSIENT_DEFINITE, error_code=code)
    if code == "limit":
        limit = message.partition("=")[2] or code
        text = f"the limit {limit} was reached"
        return StepError(text, error_class=ErrorClass.LIMIT, error_code=limit)
    text = f"the cluster rejected the request: {code} {message}".rstrip()
    return StepError(text, error_class=ErrorClass.PERMANENT, error_code=code)
