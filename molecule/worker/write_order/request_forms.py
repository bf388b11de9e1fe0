"""List and remove the records of a request, in each form that a request can have."""

from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any

from molecule.component.batches.ordered_writes import OrderedReply, OrderedRequest
from molecule.component.contract import Receipt, Reply, RowKeys, StepContext
from molecule.component.writes import WrittenRecord
from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import OrderedWrite
from molecule.engine.flow import selection
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import BatchWrite, JointWrite, PerformRequest
from molecule.engine.protocol.rejected_records import JointReply
from molecule.expression.names import Names
from molecule.model.document import Document, count_documents
from molecule.model.errors import StepError
from molecule.model.records import due_times
from molecule.worker.spilling.batch_store import BatchStore
from molecule.worker.steps import step_calls, write_preparation
from molecule.worker.steps.extension_calls import adapted
from molecule.worker.steps.row_steps import context_for
from molecule.worker.write_order import record_versions, request_records
from molecule.worker.write_order.decisions import Action, Verdict
from molecule.worker.write_order.write_entries import Records

Edits = Mapping[int, Mapping[int, Verdict]]
"""The verdicts by the indexes in `Records.rows`."""


@dataclass(slots=True)
class Part:
    """The records of one step in a request."""

    plan: OrderedWrite
    records: Records
    due_ms: int = 0


class RequestForm(ABC):
    """A request. Its constructor raises `StepError` if a document cannot be prepared."""

    item: PerformRequest
    parts: list[Part]

    def divide_by_due_time(self) -> None:
        """Give the records of each due time a part of their own, because a part has one age."""
        times = [due_times.due_ms(one) for one in self._properties()]
        if not any(times):
            return
        whole, self.parts = self.parts, []
        for part in whole:
            if part.plan.takes_list:
                self.parts.append(replace(part, due_ms=max(times)))
                continue
            indexes = defaultdict(list)
            for at, (document, _) in enumerate(part.records.rows):
                indexes[times[document]].append(at)
            self.parts += [
                replace(part, records=part.records.take(own), due_ms=due_ms)
                for due_ms, own in indexes.items()
            ]

    def _properties(self) -> Sequence[Mapping[str, Any]]:
        """Return the properties of each document, unless the form cannot follow a wait."""
        return ()

    @abstractmethod
    def without(self, edits: Edits) -> PerformRequest | None:
        """Return the request with only what remains of its records, or None if nothing does."""

    @abstractmethod
    def completed(self, reply: Reply | None) -> Reply:
        """Return the reply for the whole request, given that to the result of `without`."""

    def refusal(self, failures: dict[int, Failure]) -> Failure | None:
        """Return the failure of a request with these refused documents."""
        return failures[min(failures)]

    def located(self, failure: Failure) -> Failure:
        """Return the failure of the whole request, given that of the result of `without`."""
        return failure

    def unwritten(self, _reply: Reply, /) -> set[int]:
        """Return the documents that a successful request has not written."""
        return set()

    def unwritten_items(self, _reply: Reply, /) -> set[int]:
        """Return the records of the first document that a successful request has not written."""
        return set()


class SingleRequest(RequestForm):
    """One document, and the following ones if the step writes ahead."""

    def __init__(
        self, plan: OrderedWrite, item: PerformRequest, document: Document, names: Names | None
    ) -> None:
        self.item, self._plan, self._document, self._skipped = item, plan, document, 0
        if names is not None:
            self.item = item = replace(item, upcoming=(), upcoming_keys=())
        if names is not None and plan.step.record_key:
            declared = [_own_key(plan, document, names)]
            records = request_records.of_declared(plan, declared, [document.id])
        else:
            documents = [document.id, *(key.rpartition("/")[2] for key in item.upcoming_keys)]
            requests = [item.request, *item.upcoming][: len(documents)]
            records = request_records.of_requests(plan, requests, documents[: len(requests)])
        if names is not None:
            record_versions.evaluate(plan, records, [(document, names)], item.request.body)
        self.parts = [Part(plan, records)]

    def _properties(self) -> Sequence[Mapping[str, Any]]:
        return [self._document.properties]

    def without(self, edits: Edits) -> PerformRequest | None:
        """Send the first document alone. The others get requests of their own."""
        request = self.item.request
        if 0 in edits:
            body, self._skipped = _edited(self._plan, request.body, edits[0])
            if body is None:
                return None
            request = replace(request, body=body)
        return replace(self.item, request=request, upcoming=(), upcoming_keys=())

    def completed(self, reply: Reply | None) -> Reply:
        """Count the skipped rows."""
        reply = reply or Reply(self._plan.step.writes.skipped_result, receipt=Receipt(0, 0))
        return replace(reply, receipt=_with_skipped(reply.receipt, self._skipped))

    def refusal(self, failures: dict[int, Failure]) -> Failure | None:
        """Fail only for the first document."""
        return failures.get(0)

    def unwritten(self, reply: Reply, /) -> set[int]:
        """Return the following documents that the reply does not answer."""
        answered = {at for at, one in enumerate(reply.upcoming, 1) if one is not None}
        return set(range(1, len(self.item.upcoming_keys) + 1)) - answered

    def unwritten_items(self, reply: Reply, /) -> set[int]:
        """Ask the operation."""
        items = self._plan.step.writes.items
        return items.unwritten(self.item.request.body, reply) if items else set()


class BatchRequest(RequestForm):
    """Several documents in one transaction."""

    def __init__(
        self, plan: OrderedWrite, item: PerformRequest, write: BatchWrite, store: BatchStore
    ) -> None:
        rows = write_preparation.load(write, store)
        prepared = write_preparation.prepare_loaded(item.step, write, rows)
        self._plan, self._write, self._prepared, self._rows = plan, write, prepared, rows
        self._kept: list[int] = []
        self._skipped = 0
        self.item = replace(item, write=write_preparation.ReadyWrite.of(write, prepared))
        ids = rows.document_ids()
        documents: list[str] = [ids[at] for at in prepared.indexes]
        if plan.is_tabular:
            records = request_records.of_rows(plan, prepared.rows, documents)
        else:
            names_of = write.names_of or (lambda x: context_for(write.context, x.properties).names)
            chosen = [(one, names_of(one)) for one in rows.take(prepared.indexes).documents()]
            declared = [_named(plan, one, replace(write.context, names=own)) for one, own in chosen]
            records = request_records.of_declared(plan, declared, documents)
            record_versions.evaluate(plan, records, chosen)
        self.parts = [Part(plan, records)]

    def _properties(self) -> Sequence[Mapping[str, Any]]:
        return [one.properties for one in self._rows.take(self._prepared.indexes).documents()]

    def without(self, edits: Edits) -> PerformRequest | None:
        """Prepare the remaining rows."""
        old, bodies = self._prepared, list(self._prepared.rows.values())
        for at, verdicts in edits.items():
            bodies[at], count = _edited(self._plan, bodies[at], verdicts)
            self._skipped += count
        self._kept = kept = [at for at, body in enumerate(bodies) if body is not None]
        if not kept:
            return None
        types, keys = old.rows.row_types(), old.keys.all()
        rows = Rows(len(kept)).with_typed_values(
            [bodies[x] for x in kept], [types[x] for x in kept]
        )
        remaining = write_preparation.PreparedWrite(
            rows, RowKeys(old.keys.scope, [keys[x] for x in kept]), [old.indexes[x] for x in kept]
        )
        return replace(self.item, write=write_preparation.ReadyWrite.of(self._write, remaining))

    def completed(self, reply: Reply | None) -> Reply:
        """Count and locate the skipped rows."""
        reply = reply or Reply(receipt=Receipt(0, 0))
        receipt, count = _with_skipped(reply.receipt, self._skipped), len(self._prepared.rows)
        if receipt and reply.receipt and receipt.sent == count:
            written = set(self._kept).difference(self._kept[x] for x in reply.receipt.skipped_at)
            receipt = replace(
                receipt, skipped_at=tuple(x for x in range(count) if x not in written)
            )
        return replace(reply, receipt=receipt)

    def refusal(self, failures: dict[int, Failure]) -> Failure:
        """List the refused rows, so that the others are sent again."""
        return self._prepared.located(_listing(failures))


class JointRequest(RequestForm):
    """A step's whole list in one commit."""

    def __init__(
        self,
        plan: OrderedWrite,
        item: PerformRequest,
        joint: JointWrite,
        first: Document,
        store: BatchStore,
    ) -> None:
        self.item, self._plan, self._joint = item, plan, joint
        self._documents: list[str] = [first.id]
        self._own_properties = [first.properties]
        self._positions, requests, step = [0], [item.request], item.step
        versioned = [(first, joint.names_of(first))] if step.source_version else []
        others = step_calls.expanded(joint.documents if step.writes.records else (), store)
        for position, document in enumerate(others, 1):
            context = replace(joint.context, names=joint.names_of(document))
            with suppress(StepError):  # The write itself reports it.
                if selection.holds(step, document, context.names):
                    requests.append(adapted(step.component).prepare(document, context))
                    self._documents.append(document.id)
                    self._own_properties.append(document.properties)
                    self._positions.append(position)
                    versioned += [(document, context.names)] if versioned else ()
        records = request_records.of_requests(plan, requests, self._documents)
        record_versions.evaluate(plan, records, versioned)
        self.parts = [Part(plan, records)]

    def _properties(self) -> Sequence[Mapping[str, Any]]:
        return self._own_properties

    def without(self, edits: Edits) -> PerformRequest | None:
        """Let the skipped documents bypass the step."""
        listed, path = self._joint.listed, self.item.step.path
        if listed is None or (self._plan.takes_list and len(edits) == len(self._documents)):
            return None
        names = (f"{path} {one}" for one in self._documents)
        skipped = {one for at, one in enumerate(names) if at in edits or one in listed.skipped}
        joint = replace(self._joint, listed=replace(listed, skipped=skipped))
        return replace(self.item, joint=joint)

    def completed(self, reply: Reply | None) -> Reply:
        """Report an unsent list as skipped."""
        count = 1 + count_documents(self._joint.documents)
        return reply or JointReply(refused={}, members={}, skipped=frozenset(range(count)))

    def unwritten(self, reply: Reply, /) -> set[int]:
        """Return the refused and the skipped documents."""
        if not isinstance(reply, JointReply) or self.item.step.writes.records is None:
            return set()
        missing = reply.skipped.union(reply.refused)
        return {at for at, position in enumerate(self._positions) if position in missing}


class InterleavedRequest(RequestForm):
    """The writes of several steps, in the order of their messages."""

    def __init__(
        self, plans: Mapping[str, OrderedWrite], item: PerformRequest, request: OrderedRequest
    ) -> None:
        self.item, self._plans, self._request, self.parts = item, plans, request, []
        self._kept: Sequence[int] = ()
        self._skipped: dict[int, int] = {}
        changes = request.changes
        for path, plan in plans.items():
            if own := [at for at, one in enumerate(changes) if one.step.path == path]:
                bodies = Rows.of_values([changes[at].body for at in own])
                records = request_records.of_rows(plan, bodies, [changes[x].document for x in own])
                records.rows = [(own[at], member) for at, member in records.rows]
                self.parts.append(Part(plan, records))

    def without(self, edits: Edits) -> PerformRequest | None:
        """Keep the remaining changes."""
        changes = list(self._request.changes)
        for at, verdicts in edits.items():
            plan = self._plans[changes[at].step.path]
            body, self._skipped[at] = _edited(plan, changes[at].body, verdicts)
            changes[at] = changes[at]._replace(body=body)
        self._kept = [at for at, one in enumerate(changes) if one.body is not None]
        kept = [changes[at] for at in self._kept]
        request = replace(self._request, changes=kept, body=[one.body for one in kept])
        return replace(self.item, request=request) if kept else None

    def completed(self, reply: Reply | None) -> Reply:
        """Add a receipt for each change with skipped rows."""
        whole = reply if isinstance(reply, OrderedReply) else OrderedReply()
        receipts = {self._kept[at]: one for at, one in whole.receipts.items()}
        for at, count in self._skipped.items():
            sent = self._request.changes[at].row_count - count
            receipts[at] = _with_skipped(receipts.get(at, Receipt(sent, sent)), count)
        return replace(whole, receipts=receipts)

    def refusal(self, failures: dict[int, Failure]) -> Failure:
        """List the refused changes."""
        return _listing(failures)

    def located(self, failure: Failure) -> Failure:
        """Restore the indexes of the changes."""
        refused = {self._kept[at]: one for at, one in (failure.refused or {}).items()}
        row = None if failure.row is None else self._kept[failure.row]
        return replace(failure, row=row, refused=refused or None)


def _own_key(plan: OrderedWrite, document: Document, names: Names) -> list[WrittenRecord]:
    key = plan.step.record_key
    return [WrittenRecord(key.text(document, names))] if key else []


def _named(plan: OrderedWrite, document: Document, context: StepContext) -> list[WrittenRecord]:
    if (records := plan.step.writes.records) is None:
        return _own_key(plan, document, context.names)
    # A batch has only the bodies, and the key may be in another part of the request.
    return list(records(adapted(plan.step.component).prepare(document, context)))


def _listing(failures: dict[int, Failure]) -> Failure:
    return replace(failures[min(failures)], row=min(failures), refused=failures)


def _edited(plan: OrderedWrite, body: Any, verdicts: Mapping[int, Verdict]) -> tuple[Any, int]:
    """Return what remains of a document's body, or None, and the number of skipped rows."""
    if items := plan.step.writes.items:
        edits = {
            at: x.replaced if x.action is Action.NARROW else None for at, x in verdicts.items()
        }
        return items.without(body, edits), list(edits.values()).count(None)
    if not plan.is_tabular:
        first, narrow = verdicts[min(verdicts)], plan.step.writes.without_fields
        if narrow is not None and first.action is Action.NARROW:
            return narrow(body, first.replaced), 0
        return None, len(verdicts)
    rows, kept = body if isinstance(body, list) else [body], []
    for at, row in enumerate(rows):
        if at not in verdicts:
            kept.append(row)
        elif verdicts[at].action is Action.NARROW:
            replaced = verdicts[at].replaced
            kept.append({name: one for name, one in row.items() if name.casefold() not in replaced})
    remaining = kept if isinstance(body, list) else kept and kept[0]
    # An empty write uses up the step's own effect key, so that a resent document stays out too.
    return remaining or ([] if plan.step.effect_key else None), len(rows) - len(kept)


def _with_skipped(receipt: Receipt | None, count: int) -> Receipt | None:
    if receipt is None or not count:
        return receipt
    return replace(
        receipt, sent=receipt.sent + count, skipped=receipt.skipped + count, skipped_at=()
    )
