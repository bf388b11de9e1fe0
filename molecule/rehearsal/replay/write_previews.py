"""List the writes that a repair would send, from stored documents or from a new read.

Invariant: only a request with a `pure` effect reaches a real system, and no cursor moves.
"""

import asyncio
import contextlib
import hashlib
from collections.abc import Iterator, Mapping
from dataclasses import asdict, replace
from typing import Any, Final

from molecule.component.contract import Reply, Request
from molecule.component.registry import Registry
from molecule.component.writes import WrittenRecord
from molecule.definition.analysis import decided_writes, step_roles
from molecule.definition.process.model import OrderedWrite, OutputMode, ProcessDefinition, StepNode
from molecule.engine.checkpoints import positions
from molecule.engine.operations import record_keys
from molecule.engine.protocol.events import Event, Outcome, RequestPerformed
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import Finish, PerformRequest, PrepareRequests, RunStep
from molecule.expression.names import Names
from molecule.model.codec import lossless_json
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import StepError, Unavailable
from molecule.model.replay_skips import NotReplayable, Skip
from molecule.rehearsal.mock_approvers import MockApprovers
from molecule.rehearsal.replay import pages
from molecule.rehearsal.replay.execution import ReplayCluster, ReplayedExecution
from molecule.rehearsal.replay.reads import SharedReads
from molecule.rehearsal.replay.versions import Version
from molecule.rehearsal.simulation_dependencies import LocalExecutor
from molecule.repair.row_comparison import PlannedWrite, Preview
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services
from molecule.worker.node_client import assignment_client
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.runtime.connection_clients import ConnectionClients
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.write_order import request_records

_SHARE_OF_REPLY_TIME: Final = 1 / 3
_PROBLEMS: Final[Mapping[Skip, str]] = {
    Skip.TOO_LARGE: "they are too many, or take too long to read",
    Skip.READ_FAILED: "a system that the process reads is unavailable or paused",
    Skip.EXPIRED: "some of their data is no longer stored",
}
_NEEDS_MORE: Final = "the process needs a signal or the response to a write first"
_NO_STEP: Final = ""
"""An entry of `skipped` that leaves nothing out, but makes each document a request of its own."""


async def run(task: w.DesignTask, services: Services, registry: Registry) -> dict[str, Any]:
    """Return a `Preview` for each of the task's runs."""
    arguments = lossless_json.loads_stored(task.arguments)
    version = await pages.open_version(task, "baseline", services, registry)
    credentials, limits = services.packages.credentials, services.limits
    clients = ConnectionClients(credentials)
    readers = {version: OpenedProcess(version.process, credentials, clients=clients)}
    reads = SharedReads(
        services, task.deployed.environment, readers, Skip.READ_FAILED, interval_s=0
    )
    time_s = limits.worker_reply_ms_max * _SHARE_OF_REPLY_TIME / 1_000
    deadline, previews = asyncio.get_running_loop().time() + time_s, []
    try:
        for number, order in enumerate(arguments["runs"]):
            content, position = (
                task.files.get(f"{number}/{x}", b"") for x in ("input", "position")
            )
            inputs = await asyncio.to_thread(assignment_client.decode, content)
            execution = _PreviewedExecution(version, order, inputs, reads)
            previews.append(asdict(await execution.preview(position, deadline)))
    except Fenced:
        raise Unavailable("the worker has lost its lease") from None
    finally:
        await clients.close()
    return {"previews": [one | {"writes": list(map(list, one["writes"]))} for one in previews]}


class _Recorder:
    """Runs local work, and notes each write when its request is prepared."""

    def __init__(
        self, local: LocalExecutor, definition: ProcessDefinition, whole_documents: set[str]
    ) -> None:
        self._local, self._whole_documents = local, whole_documents
        self._logged, self._lookups = definition.write_order.writes, _deciding_lookups(definition)
        self.writes: dict[PlannedWrite, None] = {}
        self.documents: set[str] = set()

    async def run_step(self, instruction: RunStep) -> tuple[Outcome, ...]:
        return await self._local.run_step(instruction)

    async def prepare(self, instruction: PrepareRequests) -> tuple[Request | Failure, ...]:
        step, requests = instruction.step, await self._local.prepare(instruction)
        if not step_roles.delivers(step):
            return requests
        documents = instruction.documents
        for document, context, one in zip(documents, instruction.contexts, requests, strict=False):
            if isinstance(one, Request):
                self.writes |= dict.fromkeys(self._writes_of(step, document, context.names, one))
                self.documents.add(document.id)
        if lookup := self._lookups.get(step.path):
            # The lookup names the record, whether the row then goes to the create or the update.
            questions = await self._local.prepare(replace(instruction, step=lookup))
            for document, one in zip(documents, questions, strict=False):
                if isinstance(one, Request):
                    name = _digest((one.target, one.body))
                    self.writes[PlannedWrite(lookup.path, document.id, name, name)] = None
        return requests

    def _writes_of(
        self, step: StepNode, document: Document, names: Names, request: Request
    ) -> Iterator[PlannedWrite]:
        if items := _items_of(step, document):
            # A new read may group the same items differently.
            for at, item in enumerate(items):
                yield PlannedWrite(step.path, f"{document.id}.{at}", _digest(item), "")
            return
        value = document.value if step.path in self._whole_documents else None
        yield PlannedWrite(
            step.path,
            document.id,
            _digest((request.target, request.body, value)),
            _key_of(step, document, names, request),
            _logged(self._logged.get(step.path), document, names, request),
        )


def _deciding_lookups(definition: ProcessDefinition) -> dict[str, StepNode]:
    """Return the lookup before each create or update whose document still fits that lookup."""
    top, result = definition.steps, {}
    for create, decision in decided_writes.find(top).items():
        for path in (create, *decision.updates):
            earlier = list(step_roles.before(top, path))
            at = [one.path for one in earlier].index(decision.lookup)
            if not any(map(decided_writes.reshapes, earlier[at:])):
                result[path] = earlier[at]
    return result


class _PreviewedExecution(ReplayedExecution):
    """A replay in which every write succeeds. A document ends where it would need a response."""

    def __init__(
        self,
        version: Version,
        order: Mapping[str, Any],
        inputs: tuple[Document, ...],
        reads: SharedReads,
    ) -> None:
        definition = version.definition
        top, every = definition.steps, list(step_roles.nested(definition.steps))
        answered = [
            one for one in every if _is_write(one) and one.output.mode is not OutputMode.KEEP
        ]
        following = {one.path: list(step_roles.after(top, one.path)) for one in answered}
        self._unseen = {one.path: one for later in following.values() for one in later}
        facts = replace(
            pages.facts_of(order, reads.services),
            skipped=frozenset({_NO_STEP, *self._unseen, *order["skipped"]}),
            batches_writes=False,
        )
        super().__init__(version, facts, inputs, reads, state=None, has_new_trigger=False)
        self._rows_max, self._start = order["rows_max"], order["step"]
        self._ends = {*self._unseen, *following}
        # Any field may matter to a write that the preview does not reach.
        whole = {path for path, later in following.items() if any(map(step_roles.is_final, later))}
        whole.update(one.path for one in every if one.members)
        self._local = self._recorder = _Recorder(self._local, definition, whole)
        self._keys = ReplayCluster(version, facts, reads, None, read_row=self._row)
        self._approvers = MockApprovers({}, {}, {}, agree=True)

    async def preview(self, position: bytes, deadline: float) -> Preview:
        """Run to the end, from a saved position if there is one."""
        try:
            async with asyncio.timeout_at(deadline):
                self._committed.position = position
                for digest in positions.references(position) if position else ():
                    blob = await self._reads.fetch(c.DocumentRef(digest=digest))
                    self._committed.blobs[digest] = blob
                replayed = await self.replay()
            problem = self._problem(replayed.skip, replayed.result.failure)
        except TimeoutError:
            problem = _PROBLEMS[Skip.TOO_LARGE]
        except NotReplayable as stop:
            problem = self._problem(stop.reason, None)
        definition = self._version.definition
        sources = filter(step_roles.reads, step_roles.nested(definition.steps))
        return Preview(
            writes=tuple(self._recorder.writes),
            problem=problem,
            read_digests={x.step: x.read_digest for x in self._committed.steps if x.read_digest},
            has_lookups=any(
                one.effect is Effect.PURE and one.path not in definition.rereads.reads
                for one in sources
            ),
        )

    def _problem(self, skip: Skip | None, failure: Failure | None) -> str:
        if skip is not None:
            return _PROBLEMS.get(skip, _NEEDS_MORE)
        if self._start in self._unseen:
            later = step_roles.after(self._version.definition.steps, self._start)
            if any(map(step_roles.is_final, (*self._unseen[self._start].all_steps(), *later))):
                return _NEEDS_MORE
        if failure is None:
            return ""
        if failure.step in self._ends:
            # Outside a block, all documents have passed the writes before this step.
            return _NEEDS_MORE if "/" in failure.step else ""
        # Stored documents would stop at the same step, before the writes that the list lacks.
        return (
            "" if self._start else f"a new run would fail at step {failure.step} ({failure.code})"
        )

    async def _row(self, table: str, by: str, key: str) -> Mapping[str, Any] | None:
        """Return today's row, but no bookmark, which may have moved past the stored rows."""
        version = self._version
        is_bookmark = version.definition.progress.bookmarks and table in version.variable_tables
        return None if is_bookmark else await self._reads.row(table, by, key)

    def _wait(self, finish: Finish) -> bool:
        decided = self._approvers.decide(finish, at_ms=self._now_ms)
        self._signals += decided
        return bool(decided) or super()._wait(finish)

    async def _perform(self, item: PerformRequest) -> Event:
        if _is_write(item.step):
            if len(self._recorder.documents) > self._rows_max:
                raise NotReplayable(Skip.TOO_LARGE)
            return RequestPerformed(item.call, self._now_ms, 0, Reply())
        return await super()._perform(item)

    def _is_read(self, step: StepNode) -> bool:
        return step.effect is Effect.PURE


def _is_write(step: StepNode) -> bool:
    """Return whether a step would change anything other than the preview's own memory."""
    return step_roles.delivers(step) or not (step.effect is Effect.PURE or step.spec.inside)


def _items_of(step: StepNode, document: Document) -> list[Any]:
    """Return the records of a document that is sent as a list."""
    value = document.value
    if step.capabilities.reports_items and isinstance(value, dict):
        return [item for one in value.values() if isinstance(one, list) for item in one]
    return value if isinstance(value, list) else []


def _key_of(step: StepNode, document: Document, names: Names, request: Request) -> str:
    with contextlib.suppress(StepError):  # The real request fails for the same reason.
        if step.once_per is not None:
            value = step.once_per.key.value(document, names)
            return record_keys.declared_key(step.once_per, value).digest.hex()
        if (own := step.record_key or step.effect_key) is not None:
            return _digest(own.text(document, names))
        if step.writes.records is not None:
            return _digest([one.key for one in step.writes.records(request)])
    return ""


def _logged(plan: OrderedWrite | None, document: Document, names: Names, request: Request) -> str:
    with contextlib.suppress(StepError):
        if plan is not None and plan.step.writes.records is not None:
            return b"".join(request_records.of_requests(plan, [request], [""]).digests).hex()
        if plan is not None and plan.step.record_key is not None:
            own = [WrittenRecord(plan.step.record_key.text(document, names))]
            return b"".join(request_records.of_declared(plan, [own], [""]).digests).hex()
    return ""


def _digest(value: object) -> str:
    return hashlib.sha256(repr(_in_order(value)).encode()).hexdigest()[:32]


def _in_order(value: object) -> object:
    """Sort the fields of objects, whose order a stored document may have lost."""
    if isinstance(value, Mapping):
        return sorted((str(name), repr(_in_order(item))) for name, item in value.items()), "object"
    return list(map(_in_order, value)) if isinstance(value, list | tuple) else value
