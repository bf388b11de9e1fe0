"""List the writes that a repair would send, from stored documents or from a new read.

Invariant: only a request with a `pure` effect reaches a real system, and no cursor moves.
"""

import asyncio
from collections.abc import Iterable, Mapping
from dataclasses import asdict, replace
from typing import Any, Final

from molecule.component.contract import Reply
from molecule.component.registry import Registry
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.analysis import step_roles
from molecule.definition.analysis.record_safety import decided_writes
from molecule.definition.process.model import OutputMode, StepNode
from molecule.engine.checkpoints import positions
from molecule.engine.protocol.events import Event, RequestPerformed
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import Finish, PerformRequest
from molecule.engine.state.execution_variables import ExecutionVariables
from molecule.engine.state.frames import Effects, walk
from molecule.engine.state.run_state import Run
from molecule.model.codec import lossless_json
from molecule.model.document import Document, is_batch
from molecule.model.effect import Effect
from molecule.model.errors import Unavailable
from molecule.model.replay_skips import NotReplayable, Skip
from molecule.rehearsal.mock_approvers import MockApprovers
from molecule.rehearsal.replay import pages
from molecule.rehearsal.replay.execution import ReplayCluster, ReplayedExecution
from molecule.rehearsal.replay.reads import SharedReads
from molecule.rehearsal.replay.versions import Version
from molecule.rehearsal.replay.write_recorder import WriteRecorder
from molecule.repair.row_comparison import FILE_IS_GONE, NEEDS_RESPONSE, Preview
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services
from molecule.worker.node_client import assignment_client
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.runtime.connection_clients import ConnectionClients
from molecule.worker.runtime.opened_process import OpenedProcess

_SHARE_OF_REPLY_TIME: Final = 1 / 3
PROBLEMS: Final[Mapping[Skip, str]] = {
    Skip.TOO_LARGE: "they are too many, or take too long to read",
    Skip.READ_FAILED: "a system that the process reads is unavailable or paused",
    Skip.EXPIRED: "some of their data is no longer stored",
}
_NO_STEP: Final = ""
"""An entry of `skipped` that leaves nothing out, but makes each document a request of its own."""


async def run(task: w.DesignTask, services: Services, registry: Registry) -> dict[str, Any]:
    """Return a `Preview` for each of the task's runs."""
    arguments = lossless_json.loads_stored(task.arguments)
    version = await pages.open_version(task, "baseline", services, registry)
    credentials = services.packages.credentials
    clients = ConnectionClients(credentials)
    readers = {version: OpenedProcess(version.process, credentials, clients=clients)}
    reads = SharedReads(
        services, task.deployed.environment, readers, Skip.READ_FAILED, interval_s=0
    )
    deadline, previews = deadline_of(services), []
    try:
        for number, order in enumerate(arguments["runs"]):
            content, position = (
                task.files.get(f"{number}/{x}", b"") for x in ("input", "position")
            )
            inputs = await asyncio.to_thread(assignment_client.decode, content)
            execution = PreviewedExecution(version, order, inputs, reads)
            previews.append(asdict(await execution.preview(position, deadline)))
    except Fenced:
        raise Unavailable("the worker has lost its lease") from None
    finally:
        await clients.close()
    return {"previews": [one | {"writes": list(map(list, one["writes"]))} for one in previews]}


def deadline_of(services: Services) -> float:
    """Return the loop time at which the previews of a task that starts now must end."""
    time_s = services.limits.worker_reply_ms_max * _SHARE_OF_REPLY_TIME / 1_000
    return asyncio.get_running_loop().time() + time_s


class PreviewedExecution(ReplayedExecution):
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
        self._local = self._recorder = WriteRecorder(self._local, definition, whole)
        self._keys = ReplayCluster(version, facts, reads, None, read_row=self._row)
        self._observer = self
        self._added = {one.output.into for one in (*answered, *self._unseen.values())}
        may_bypass = any(one.when or "/" in one.path for one in answered if one.path in whole)
        is_needed = order["sends_stored"] and (may_bypass or self._start in self._unseen)
        self._notes_documents, self._has_unseen_batch = is_needed or not self._start, False
        self._approvers = MockApprovers({}, {}, {}, agree=True)

    async def preview(self, position: bytes, deadline: float) -> Preview:
        """Run to the end, from a saved position if there is one."""
        try:
            async with asyncio.timeout_at(deadline):
                self._committed.position = position
                for digest in positions.references(position) if position else ():
                    blob = await self._reads.fetch(c.DocumentRef(digest=digest))
                    self._committed.blobs[digest] = blob
                if position and self._start in self._unseen:
                    self._note_waiting(position)
                replayed = await self.replay()
            problem = self._problem(replayed.skip, replayed.result.failure)
        except TimeoutError:
            problem = PROBLEMS[Skip.TOO_LARGE]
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

    def step_started(
        self,
        step: StepNode,
        documents: Iterable[Document],
        variables: ExecutionVariables | None,  # noqa: ARG002
    ) -> None:
        """Note the documents that pass a step for which the preview lacks a response."""
        if not (self._notes_documents and step.path in self._unseen):
            return
        items = documents.items if isinstance(documents, DocumentList) else list(documents)
        for final in filter(step_roles.is_final, step_roles.nested([step])):
            self._has_unseen_batch |= any(map(is_batch, items))
            self._recorder.note_documents(final.path, items, self._added)

    def step_completed(
        self, step: StepNode, documents: Iterable[Document], variables: ExecutionVariables | None
    ) -> None:
        """Ignore a step's output."""

    def _note_waiting(self, position: bytes) -> None:
        """Note the documents for which the failed step, which does not start again, is owed."""
        run = Run(self._process, self._facts, self._limits, lambda *_: None)
        positions.restore(run, position, self._committed.blobs)
        for sequence in walk(run.roots[0]):
            if isinstance(frame := sequence.inner, Effects):
                self.step_started(frame.node, sequence.documents.items[frame.next :], None)

    def _can_compare_documents(self) -> bool:
        """Return whether stored documents differ from a new read's only by added responses."""
        top, start = self._version.definition.steps, self._unseen[self._start]
        if not any(
            map(step_roles.is_final, (*start.all_steps(), *step_roles.after(top, start.path)))
        ):
            return True
        passed = (one for one in step_roles.before(top, start.path) if one.path in self._ends)
        is_nested = start.path.rpartition("/")[0] in self._unseen
        return self._notes_documents and not (
            is_nested or any(map(decided_writes.reshapes, passed))
        )

    def _problem(self, skip: Skip | None, failure: Failure | None) -> str:
        if skip is not None:
            return PROBLEMS.get(skip, NEEDS_RESPONSE)
        if self._start and self._has_unseen_batch:
            return NEEDS_RESPONSE
        if self._start in self._unseen and not self._can_compare_documents():
            return NEEDS_RESPONSE
        # A run that fails only because of its dead letters has prepared the other rows' writes.
        if failure is None or failure.code == "max_failed":
            return ""
        if failure.step in self._ends:
            # Outside a block, all documents have passed the writes before this step.
            return NEEDS_RESPONSE if "/" in failure.step else ""
        if failure.code == "not_found" and not self._start and self._reads_file(failure.step):
            return FILE_IS_GONE
        # Stored documents would stop at the same step, before the writes that the list lacks.
        return (
            "" if self._start else f"a new run would fail at step {failure.step} ({failure.code})"
        )

    def _reads_file(self, path: str) -> bool:
        steps = self._version.definition.all_steps()
        return any(one.path == path and one.capabilities.handles_files for one in steps)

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
