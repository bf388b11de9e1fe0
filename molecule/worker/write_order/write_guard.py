"""Send each keyed write under a claim, without the parts that newer writes have replaced."""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Callable, Coroutine, Iterable
from dataclasses import replace
from functools import partial
from typing import Any, Final

from molecule.component.batches.ordered_writes import OrderedRequest
from molecule.component.contract import Reply
from molecule.definition.process.model import OrderedWrite, WriteOrder
from molecule.engine.operations import retries
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import (
    Event,
    RequestDelayed,
    RequestFailed,
    RequestHeld,
    RequestPerformed,
)
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest, WriteFacts
from molecule.model.document import count_documents
from molecule.model.effect import ErrorClass, WriteKind
from molecule.model.errors import StepError
from molecule.model.naming import part_ids
from molecule.model.records import due_times, source_versions
from molecule.model.records.write_claims import OUTDATED
from molecule.wire.v1 import worker_pb2 as w
from molecule.wire.v1.write_log_pb2 import RecordVersion, WriteEntry
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.spilling.batch_store import BatchStore
from molecule.worker.steps.long_lists import LongLists
from molecule.worker.write_order import (
    decisions,
    event_versions,
    landing_times,
    record_versions,
    request_forms,
    spellings,
    write_entries,
)
from molecule.worker.write_order.block_guard import GuardedBlock, MemberRequest
from molecule.worker.write_order.decisions import Action, LateWrite, Verdict
from molecule.worker.write_order.log_client import NewerEntries, WriteLogClient
from molecule.worker.write_order.request_forms import Part, RequestForm
from molecule.worker.write_order.write_entries import Author, Records

Send = Callable[[PerformRequest, OpenedProcess], Coroutine[Any, Any, Event]]

_UNCONTESTED_MAX: Final = 1_000
"""A load that runs alone logs only that it has written more records than this."""
_ENTRY_RECORDS_MAX: Final = 100_000
_INLINE_MAX: Final = 16
_ENTRY_BYTES: Final = 512
"""Searching this much of the log costs about as much as listing one record."""
_PAUSES_S: Final = (0.005, 0.015, 0.04, 0.1, 0.25)
_LEFT_OUT: Final = "left out data that newer writes have replaced"
_OLDER: Final = "left out records whose stored source version is newer"
_UNORDERED: Final = (
    "warning: an execution with a newer input has already written to the same record, and this "
    "write may have replaced its data; set `options.concurrency.by` to run them in order"
)


class WriteGuard:
    """Wraps the sender of one attempt."""

    def __init__(
        self,
        send: Send,
        log: WriteLogClient,
        plans: WriteOrder,
        order: w.RunExecution,
        *,
        lists: LongLists,
        now_ms: Callable[[], int],
    ) -> None:
        self._send_alone, self._log, self._plans, self._order = send, log, plans, order
        self._lists, self._now_ms = lists, now_ms
        whole = part_ids.parent_of(order.execution) or order.execution
        self._origin = order.origin or whole
        self._is_repair = self._origin != whole or bool(order.set_aside_from)
        # An interleaved batch never goes back behind a committed write, not even in a failover.
        self._is_interleaved = any(one.is_interleaved for one in plans.writes.values())
        self._is_repeat = self._is_repair or (order.attempt > 1 and not self._is_interleaved)
        self._has_failed = False
        self._was_interrupted = False
        """Whether a request of this attempt may land after a later one, unless that one waits."""
        self._written = self._waits = 0
        self._own: list[WriteEntry] = []
        """This attempt's requests since its first failure, if a `try` may go back to that row."""
        self._unlisted: set[str] = set()
        """The steps that have logged a write without its records."""

    async def perform(self, item: PerformRequest, opened: OpenedProcess) -> Event:
        """Send a request, and return the resulting event."""
        facts, plan = item.facts, self._plans.writes.get(item.step.path)
        if facts and not plan and (given := item.block):
            guard = partial(self.perform, opened=opened)
            block = GuardedBlock(given.document, given.names_of, given.tables, guard=guard)
            event = block.end(await self._send(replace(item, block=block), opened))
            self._has_failed |= isinstance(event, RequestFailed)
            return event
        if facts is None or not (plan or isinstance(item.request, OrderedRequest)):
            event = await self._send(item, opened)
            if item.step.path in self._plans.reads and isinstance(event, RequestPerformed):
                self._log.on_read()
            return event
        # A failed row may come back, so the rows after it must be in the log before they are sent.
        self._has_failed |= facts.has_failures
        count = _count(item)
        self._written += count
        is_long = self._written > _UNCONTESTED_MAX and not self._plans.has_messages
        needs_claim = self._needs_claim(plan, facts, opened)
        may_go_unlisted = is_long and count and not (self._has_failed or needs_claim)
        if plan and may_go_unlisted and not plan.stores_versions:
            return await self._send_unlisted(plan, item, facts, opened)
        store = self._lists.store if item.write or item.joint else None
        try:
            form, entries = await self._computed(
                lambda: self._list(item, facts, store), is_small=_is_small(item)
            )
        except StepError as error:
            self._has_failed = True
            return self._refused(item, opened, failures.from_error(error))
        for part, entry in zip(form.parts, entries, strict=True):
            entry.lands_within_ms = landing_times.of_request(
                self._plans, part.plan, item.timeout_ms
            )
        if self._needs_claim(plan, facts, opened) or any(
            part.plan.stores_versions for part in form.parts
        ):
            event = await self._claim_and_send(form, entries, facts, opened)
        else:
            for entry in entries:
                self._log.start_unclaimed(entry)
            event = await self._send(form.item, opened)

        def end(outcome: Event) -> None:
            is_committed = isinstance(outcome, RequestPerformed)
            self._end(form, entries, facts, event if is_committed else outcome)
            if self._has_failed and opened.process.definition.retries_bodies:
                for entry in entries:
                    entry.origin = self._origin
                self._own += entries

        _when_final(item, event, end)
        return event

    def _send(self, item: PerformRequest, opened: OpenedProcess) -> Coroutine[Any, Any, Event]:
        return item.perform() if isinstance(item, MemberRequest) else self._send_alone(item, opened)

    def _needs_claim(
        self, plan: OrderedWrite | None, facts: WriteFacts, opened: OpenedProcess
    ) -> bool:
        is_unordered = self._plans.allows_overlap and not self._is_repeat
        # Unless a failed row can come back alone, the run that repeats it repeats this write too.
        comes_back_alone = facts.has_dead_letters or opened.process.definition.retries_bodies
        is_repeated_too = plan is not None and plan.reapplies and not comes_back_alone
        may_go_back = self._has_failed and not (self._is_interleaved or is_repeated_too)
        return may_go_back or self._was_interrupted or not (self._log.is_exclusive or is_unordered)

    async def _computed[T](self, work: Callable[[], T], *, is_small: bool) -> T:
        return work() if is_small else await self._lists.in_thread(work)

    async def _send_unlisted(
        self, plan: OrderedWrite, item: PerformRequest, facts: WriteFacts, opened: OpenedProcess
    ) -> Event:
        due_ms = due_times.due_ms(facts.document.properties)
        entry = _entry(Part(plan, Records(), due_ms=due_ms), facts)
        entry.lands_within_ms = landing_times.of_request(self._plans, plan, item.timeout_ms)
        self._log.start_unclaimed(entry)
        event = await self._send(item, opened)
        entry.lands_within_ms = landing_times.remaining(entry.lands_within_ms, event)
        self._was_interrupted |= entry.lands_within_ms > 0
        self._has_failed |= isinstance(event, RequestFailed)
        _when_final(item, event, lambda _: self._end_unlisted(item.step.path, entry))
        return event

    def _end_unlisted(self, path: str, entry: WriteEntry) -> None:
        if path in self._unlisted and not entry.lands_within_ms:
            self._log.discard(entry, WriteEntry.UNKNOWN)
        else:
            self._unlisted.add(path)
            self._log.end(entry, WriteEntry.UNKNOWN)

    def _list(
        self, item: PerformRequest, facts: WriteFacts, store: BatchStore | None
    ) -> tuple[RequestForm, list[WriteEntry]]:
        plans, path = self._plans.writes, item.step.path
        form: RequestForm
        if isinstance(item.request, OrderedRequest):
            form = request_forms.InterleavedRequest(plans, item, item.request)
        elif store is not None and item.write is not None:
            form = request_forms.BatchRequest(plans[path], item, item.write, store)
        elif store is not None and item.joint is not None and item.joint.listed is not None:
            form = request_forms.JointRequest(plans[path], item, item.joint, facts.document, store)
        else:
            if facts.may_be_scheduled:  # The due times of the following documents are unknown.
                item = replace(item, upcoming=(), upcoming_keys=())
            form = request_forms.SingleRequest(plans[path], item, facts.document, facts.names)
        if facts.may_be_scheduled:
            form.divide_by_due_time()
        form.parts = [part for part in form.parts if part.records.digests]
        for part in form.parts:
            event_versions.assign(part.plan, part.records, facts.event or {})
        for part in form.parts if facts.iteration else ():
            part.records.documents = [one + facts.iteration for one in part.records.documents]
        return form, [_entry(part, facts) for part in form.parts]

    async def _claim_and_send(
        self, form: RequestForm, entries: list[WriteEntry], facts: WriteFacts, opened: OpenedProcess
    ) -> Event:
        # The first claim has the versions of all parts, so that a refusal gives them back as one.
        parts = [(part.plan, part.records) for part in form.parts]
        versions = event_versions.to_claim(parts)
        if versions:  # The refused request may have had other versions.
            self._log.release_held()
        item, verdicts, held = form.item, [], self._log.reuse_claims(entries)
        for at, (part, entry) in enumerate(zip(form.parts, entries, strict=True)):
            try:
                newer = held[at] if held else await self._claim(entry, [] if at else versions)
            except StepError as error:
                del entries[at:]
                return self._refused(item, opened, failures.from_error(error))
            if newer is None:
                del entries[at:]
                await asyncio.sleep(_PAUSES_S[min(self._waits, len(_PAUSES_S) - 1)])
                self._waits += 1
                return RequestDelayed(item.call, self._now_ms())
            try:
                verdicts.append(await self._decide(part, newer, facts, opened, item))
            except StepError as error:
                del entries[at + 1 :]
                return self._refused(item, opened, failures.from_error(error))
        self._waits = 0
        if versions:
            stored = self._log.stored_versions(entries[0])
            try:
                older = record_versions.verdicts(parts, stored)
            except StepError as error:
                return self._refused(item, opened, failures.from_error(error))
            verdicts = [
                decisions.combined(by_arrival, event_versions.narrowed(*part, own, stored))
                for part, by_arrival, own in zip(parts, verdicts, older, strict=True)
            ]
            refused = self._after_lost_versions(form, verdicts)
            if refused and (failure := form.refusal(refused)):
                return self._refused(item, opened, failure)
        if not any(verdicts):
            return await self._send(item, opened)
        return await self._send_remainder(form, verdicts, opened)

    def _after_lost_versions(
        self, form: RequestForm, verdicts: list[dict[int, Verdict]]
    ) -> dict[int, Failure]:
        """Refuse the documents whose newer version a restore may have taken from the cluster."""
        order = self._order
        lost_at_ms = max(order.keys_lost_at_ms, order.versions_lost_at_ms)
        if order.may_overwrite or not lost_at_ms:
            return {}
        is_new_input = (order.input_ms or order.submitted_at_ms) > lost_at_ms
        return {
            document: _after_restore(part, at)
            for part, own in zip(form.parts, verdicts, strict=True)
            if part.plan.step.source_version or part.plan.event_scope is not None
            if part.records.versions and not part.plan.follows_read
            for at, (document, _) in enumerate(part.records.rows)
            if not (at in own and _is_never_sent(own[at]))
            if not (
                is_new_input
                and source_versions.is_time_after(part.records.versions[at], lost_at_ms)
            )
        }

    async def _claim(self, entry: WriteEntry, versions: list[RecordVersion]) -> NewerEntries | None:
        return await self._log.claim(entry, versions, wants_own_input=self._is_repeat)

    async def _decide(
        self,
        part: Part,
        newer: NewerEntries,
        facts: WriteFacts,
        opened: OpenedProcess,
        item: PerformRequest,
    ) -> dict[int, Verdict]:
        plan, records, entries = part.plan, part.records, [*newer.entries.values(), *self._own]
        if self._plans.allows_overlap and not self._is_repair:
            entries = [one for one in entries if one.origin == self._origin]
        if not (entries or newer.is_truncated):
            return {}
        is_small = (
            max(len(records.digests), sum(len(x.records) for x in entries) // _ENTRY_BYTES)
            <= _INLINE_MAX
        )
        logged = await self._computed(
            lambda: decisions.history(entries, records.digests), is_small=is_small
        )
        joined = item.client if isinstance(item, MemberRequest) else None
        stored = await spellings.resolve(plan, records, logged, opened, joined)
        author, file = _author(plan, facts), self._order.set_aside_from
        late = LateWrite(plan, author, records, self._origin, file, stored)
        verdicts = await self._computed(lambda: late.verdicts(logged), is_small=is_small)
        unknown = _unlisted_writer(plan, (one for one in entries if one.origin != self._origin))
        if (unknown or newer.is_truncated) and not plan.step.has_source_version:
            for at in range(len(records.digests)):
                if at not in verdicts or verdicts[at].action is Action.NARROW:
                    verdicts[at] = Verdict(Action.UNCLEAR, unknown)
        return verdicts

    async def _send_remainder(
        self, form: RequestForm, verdicts: list[dict[int, Verdict]], opened: OpenedProcess
    ) -> Event:
        edits: dict[int, dict[int, Verdict]] = defaultdict(dict)
        refused, notes = dict[int, Failure](), dict[str, None]()
        for part, own in zip(form.parts, verdicts, strict=True):
            for at, verdict in _with_whole_documents(part, own).items():
                document, row = part.records.rows[at]
                if verdict.action in (Action.SKIP, Action.NARROW):
                    notes[_OLDER if verdict.is_older else _LEFT_OUT] = None
                elif verdict.is_older:
                    refused[document] = _older(part, at)
                elif self._order.may_overwrite:
                    continue
                elif self._must_refuse(verdict) or _replaces_in_block(part.plan):
                    refused[document] = _outdated(part, at, verdict)
                else:
                    notes[_UNORDERED] = None
                    continue
                if verdict.action is Action.SKIP or row not in edits[document]:
                    edits[document][row] = verdict
        if refused and (failure := form.refusal(refused)):
            return self._refused(form.item, opened, failure)
        remainder = await self._computed(lambda: form.without(edits), is_small=_is_small(form.item))
        event = await self._send(remainder, opened) if remainder else None
        if isinstance(event, RequestFailed):
            return replace(event, failure=form.located(event.failure))
        if event is not None and not isinstance(event, RequestPerformed):
            return event
        reply = form.completed(event.reply if event else None)
        reply = replace(reply, detail="; ".join(filter(None, (reply.detail, *notes))))
        if event is None:
            return RequestPerformed(form.item.call, self._now_ms(), 0, reply)
        return replace(event, reply=reply)

    def _must_refuse(self, verdict: Verdict) -> bool:
        # A run that repeats its own rows goes on to the later ones. While its caller still waits,
        # the newer request overlaps with this one, so either order is right.
        is_conflict = verdict.action is Action.REFUSE or verdict.newer != self._origin
        return self._is_repair or (is_conflict and self._order.waits_for_targets)

    def _refused(self, item: PerformRequest, opened: OpenedProcess, failure: Failure) -> Event:
        failure = opened.redact_failure(item.step, failure.at(item.step.path))
        return RequestFailed(item.call, self._now_ms(), 0, failure, sent=False)

    def _end(
        self, form: RequestForm, entries: list[WriteEntry], facts: WriteFacts, event: Event
    ) -> None:
        outcome, unwritten, items = WriteEntry.REFUSED, set[int](), set[int]()
        if isinstance(event, RequestFailed):
            self._has_failed = True
            if self._is_interleaved and event.failure.error_class is ErrorClass.DATA:
                for entry in entries:
                    self._log.hold(entry)
                return
            self._log.release_held()
            if not retries.is_certainly_not_done(event.failure, sent=event.sent):
                outcome = WriteEntry.UNKNOWN
        elif isinstance(event, RequestPerformed) and not _was_ignored(form.item, event.reply):
            outcome, unwritten = WriteEntry.WRITTEN, form.unwritten(event.reply)
            items = form.unwritten_items(event.reply)
        is_partial, names = bool(unwritten or items), set[bytes]()
        each = [_written(part, unwritten, items) if is_partial else [] for part in form.parts]
        for part, written in zip(form.parts, each, strict=True) if is_partial else ():
            names.update(record_versions.names_of(part.records, written))
        for part, entry, written in zip(form.parts, entries, each, strict=False):
            entry.lands_within_ms = landing_times.remaining(entry.lands_within_ms, event)
            self._was_interrupted |= entry.lands_within_ms > 0
            if isinstance(event, RequestHeld) and not part.plan.is_reordered:
                # The request comes again. An entry for each input of an outage would fill the log.
                self._log.discard(entry, outcome)
                continue
            self._log.end(entry, WriteEntry.REFUSED if is_partial else outcome, names)
            if written:
                self._log.start_unclaimed(subset := _entry(part, facts, written))
                self._log.end(subset, outcome)


def _when_final(item: PerformRequest, event: Event, end: Callable[[Event], None]) -> None:
    """Call `end` with the request's event, or later with that of the transaction around it."""
    if isinstance(item, MemberRequest):
        item.endings.append(end)
    else:
        end(event)


def _written(part: Part, documents: set[int], items: set[int]) -> list[int]:
    """Return the records of a part that are neither in these documents nor among these items."""
    rows = enumerate(part.records.rows)
    return [at for at, (document, _) in rows if document not in documents and at not in items]


def _replaces_in_block(plan: OrderedWrite) -> bool:
    """Return whether sending an outdated write could mix two versions in one transaction."""
    return bool(plan.block) and (bool(plan.parent_key) or plan.step.writes.kind is WriteKind.DELETE)


def _count(item: PerformRequest) -> int:
    """Estimate the records of a request. The replacement of a whole table counts as none."""
    if item.joint is not None:
        return 1 + count_documents(item.joint.documents) if item.step.writes.records else 0
    if item.write is not None:
        return count_documents(item.write.documents)
    body = item.request.body
    if items := item.step.writes.items:
        return len(items.positions(body)) or 1
    return len(body) if isinstance(body, list) else 1 + len(item.upcoming_keys)


def _is_small(item: PerformRequest) -> bool:
    if item.is_shared:
        return True  # A group has few requests, and each is small.
    return item.write is None and item.joint is None and _count(item) <= _INLINE_MAX


def _author(plan: OrderedWrite, facts: WriteFacts) -> Author:
    return Author(plan.step.path, plan.index, plan.target, facts.reading, facts.is_redrive)


def _entry(part: Part, facts: WriteFacts, only: list[int] | None = None) -> WriteEntry:
    records = part.records
    if len(records.digests) > _ENTRY_RECORDS_MAX:
        records, only = Records(), None
    entry = write_entries.encode(_author(part.plan, facts), records, only)
    entry.follows_read, entry.due_ms = part.plan.follows_read, part.due_ms
    entry.is_shared = records.fields.count(None) == len(records.fields) > 0
    return entry


def _was_ignored(item: PerformRequest, reply: Reply) -> bool:
    """Return whether the target knew the step's own effect key, as for an input that was resent."""
    receipt = reply.receipt
    is_repeat = receipt is not None and 0 < receipt.sent == receipt.already_written
    return is_repeat and item.step.effect_key is not None and not item.may_repeat


def _unlisted_writer(plan: OrderedWrite, entries: Iterable[WriteEntry]) -> str:
    """Return an execution that has written newer data to the target, without listing it."""
    unlisted = (x for x in entries if x.is_newer and not x.records and x.outcome != x.REFUSED)
    return next(
        (x.origin for x in unlisted if write_entries.decode(x)[0].target == plan.target), ""
    )


def _with_whole_documents(part: Part, verdicts: dict[int, Verdict]) -> dict[int, Verdict]:
    """Refuse a document of which only some records are outdated, unless rows can be removed."""
    if part.plan.is_tabular or part.plan.step.writes.items:
        return verdicts
    rows = enumerate(part.records.rows)
    kept = Counter(
        row[0] for x, row in rows if x not in verdicts or verdicts[x].action is not Action.SKIP
    )
    return {
        at: one._replace(action=Action.REFUSE)
        if one.action is Action.SKIP and kept[part.records.rows[at][0]]
        else one
        for at, one in verdicts.items()
    }


def _is_never_sent(verdict: Verdict) -> bool:
    return verdict.action is Action.SKIP or (verdict.action is Action.REFUSE and verdict.is_older)


def _older(part: Part, at: int) -> Failure:
    record = " ".join(map(str, part.records.keys[at]))
    message = (
        f"the record {record} was not written, because its target has a newer source version. "
        "The step cannot leave the write out and continue, because its response is used. Set "
        "`output: keep` on the step, or close this failure with `molecule repair --dismiss`"
    )
    return Failure(ErrorClass.DATA, OUTDATED, message, part.plan.block or part.plan.step.path)


def _after_restore(part: Part, at: int) -> Failure:
    record = " ".join(map(str, part.records.keys[at]))
    message = (
        f"the record {record} was not written: its data may be from before a restore or a "
        "promotion, which may have lost a newer source version. Check the record, then use "
        "`molecule repair` with --overwrite to write it, or with --dismiss. Once no older version "
        "can arrive, run `molecule cluster release --all --assume verify --trust-keys`"
    )
    return Failure(ErrorClass.DATA, OUTDATED, message, part.plan.block or part.plan.step.path)


def _outdated(part: Part, at: int, verdict: Verdict) -> Failure:
    record, path = " ".join(map(str, part.records.keys[at])), part.plan.step.path
    path = part.plan.block or path
    other = f"execution {verdict.newer}" if verdict.newer else "a later execution"
    cause = "may have written newer data for it"
    if verdict.action is Action.REFUSE:
        cause = "has written newer data for it, and this step cannot leave that data out"
    message = (
        f"the record {record} was not written: {other} {cause}. Check the record, then use "
        f"`molecule repair` with --overwrite to write it, or with --skip {path} or --dismiss"
    )
    return Failure(ErrorClass.DATA, OUTDATED, message, path)
