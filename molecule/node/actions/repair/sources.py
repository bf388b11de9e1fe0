"""Read the facts about single executions and versions that repairs need."""

from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing
from dataclasses import dataclass, field
from functools import cache
from typing import Final

from pydantic import TypeAdapter

from molecule.cluster.rules.executions import resume_points
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.engine.protocol.failures import APPLIED_CODES, RESULT_KEPT_CODE, is_refusal
from molecule.model.effect import PARTIAL_CODES
from molecule.model.encoding.dead_letter_origin import decode_origin
from molecule.model.errors import (
    Conflict,
    InvalidConfig,
    InvalidInput,
    InvalidProcess,
    NotFound,
    Unavailable,
)
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.failures.failed_steps import RESUME_SLOT
from molecule.model.runtime.versions.repair_profile import RAN_TO_END, RepairProfile
from molecule.node.documents.dead_letter_reader import DeadLetterReader
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.operation_handlers import View
from molecule.node.queries.executions.past_effects import read_past_effects
from molecule.node.queries.router import QueryRouter
from molecule.node.submission.submitter import AskWorker
from molecule.repair.facts import DeadLetter
from molecule.repair.past_effects import PastEffects
from molecule.storage.row_types import DeadLetterQuery, DeadLetterRow
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

_PROFILES_MAX: Final = 64
_ERRORS_BY_CODE: Final = {InvalidInput.code: InvalidInput, Conflict.code: Conflict}

Owner = tuple[str, str]
"""An environment and a process."""


@cache
def _adapter() -> TypeAdapter[RepairProfile]:
    return TypeAdapter(RepairProfile)


def owner_of(execution: View) -> Owner:
    """Return the environment and the process of an execution."""
    return execution["environment"], execution["process"]


def letter_id(row: DeadLetterRow) -> str:
    """Return the id of a dead letter."""
    return f"{row.log_index}.{row.position}"


def letter_of(row: DeadLetterRow) -> DeadLetter:
    """Return what the planner needs to know about a dead letter."""
    stood_at, failed_at = decode_origin(row.step)
    is_unreadable = row.error_code == "bad_record"
    is_refused = is_refusal(row.error_class, row.error_code)
    return DeadLetter(
        stood_at=stood_at,
        failed_at=failed_at,
        may_be_done=not is_refused or row.error_code in APPLIED_CODES,
        has_result=row.error_code == RESULT_KEPT_CODE and stood_at == failed_at,
        needs_review=row.error_code in ("change_may_repeat", "change_reverted", *PARTIAL_CODES),
        is_unreadable=is_unreadable,
        is_unsubmitted=is_unreadable and row.step == "trigger",
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class RepairSources:
    """The replica, the stores and a worker. The node never loads process definitions."""

    state: Callable[[], ClusterState]
    reads: QueryRouter
    store: StateStore
    payloads: PayloadStore
    ask_worker: AskWorker
    page_size: int
    _profiles: dict[tuple[str, str], RepairProfile] = field(default_factory=dict)

    async def view(self, execution: str) -> View | None:
        """Return an execution, or None if it was purged."""
        try:
            return await self.reads.executions.get(execution, {})
        except NotFound:
            return None

    async def dead_letter(self, name: str) -> DeadLetterRow | None:
        """Return a dead letter, or None if it was purged."""
        try:
            return await self.reads.dead_letters.row(name)
        except NotFound:
            return None

    async def input(self, execution: str) -> bytes | None:
        """Return an execution's encoded input, or None if it was purged."""
        row = await self.store.payload(execution, "input")
        return await self.payloads.read_row(row) if row else None

    async def resume_point(self, execution: View) -> c.ResumePoint | None:
        """Return what a failed execution has stored about its position."""
        if execution["state"] != ExecutionState.FAILED:
            return None
        row = await self.store.payload(execution["id"], RESUME_SLOT)
        return c.ResumePoint.FromString(await self.payloads.read_row(row)) if row else None

    def has_documents(self, execution: View, point: c.ResumePoint | None) -> bool:
        """Return whether nothing that a resume needs was purged."""
        is_retained = point is None or resume_points.is_retained(self.state(), point.position)
        return is_retained and not self.reads.executions.are_documents_purged(execution)

    async def ran_to_end(self, execution: View) -> bool:
        """Return whether each document of an execution has finished or become a dead letter."""
        if execution["state"] == ExecutionState.COMPLETED:
            return True
        point = await self.resume_point(execution)
        return point is not None and point.refusal == RAN_TO_END

    async def past(self, execution: View) -> PastEffects:
        """Return the effects of one execution and its children."""
        point = await self.resume_point(execution)
        step = point.step if point else ""
        past = await read_past_effects(self.reads.read, [execution["id"]], refused_step=step)
        past.affected.update(dict.fromkeys(point.affected_steps if point else ()))
        if execution["dead_letters"] == 1:
            async for row in self.letters(execution["id"], only_open=False):
                letter = letter_of(row)
                if past.received[letter.failed_at] == 1 and not letter.may_be_done:
                    past.affected.pop(letter.failed_at, None)
        is_reported = point is not None or execution["state"] == ExecutionState.COMPLETED
        past.was_interrupted = bool(execution["attempts"]) and not is_reported
        return past

    async def letters(self, execution: str, *, only_open: bool) -> AsyncGenerator[DeadLetterRow]:
        """Yield an execution's dead letters, oldest first."""
        reader = DeadLetterReader(self.state, self.store, self.payloads)
        query, cursor = DeadLetterQuery(execution=execution, oldest_first=True), ""
        while True:
            page = await reader.page(
                query, cursor=cursor, limit=self.page_size, skips_resolved=only_open
            )
            for row in page.rows:
                if not (only_open and letter_id(row) in self.state().resolved_letters):
                    yield row
            if not (cursor := page.cursor):
                return

    async def has_open_letters(self, execution: str) -> bool:
        """Return whether an execution has a dead letter that is not resolved."""
        async with aclosing(self.letters(execution, only_open=True)) as letters:
            return await anext(letters, None) is not None

    def active_version(self, owner: Owner) -> Version:
        """Return the version that is deployed."""
        state, process = self.state(), ProcessName(owner[1])
        if (deployment := state.deployments.get((owner[0], process))) is None:
            raise NotFound(f"process {process} is not deployed in {owner[0]}")
        return state.versions[process, deployment.version]

    async def profile(self, owner: Owner, version: str) -> RepairProfile:
        """Return the profile of a stored version."""
        key = (owner[1], version)
        if key not in self._profiles:
            reply = await self.evaluate(owner, version, w.EvaluateDoor(describes_repair=True))
            if len(self._profiles) >= _PROFILES_MAX:
                del self._profiles[next(iter(self._profiles))]
            self._profiles[key] = _adapter().validate_json(reply.description)
        return self._profiles[key]

    async def former_profile(self, owner: Owner, version: str) -> RepairProfile | None:
        """Return the profile of a version, or None if it is gone or no longer opens."""
        if (ProcessName(owner[1]), VersionId(version)) not in self.state().versions:
            return None
        try:
            return await self.profile(owner, version)
        except Conflict, InvalidInput:
            return None

    async def evaluate(self, owner: Owner, version: str, question: w.EvaluateDoor) -> w.WorkerReply:
        """Ask a worker about a version."""
        question.version, (question.environment, question.process) = version, owner
        reply = await self.ask_worker(w.WorkerRequest(door=question))
        if reply.code in (InvalidProcess.code, InvalidConfig.code):
            raise Conflict(reply.message)
        if reply.code:
            raise _ERRORS_BY_CODE.get(reply.code, Unavailable)(reply.message)
        return reply
