"""Build the commands that carry out repair plans.

Invariant: a repair names the first execution of its chain as its origin, so it has the same effect
keys unless its plan renews them.
"""

import hashlib
from contextlib import aclosing
from typing import Final

from molecule.access.policy import Actor
from molecule.cluster.rules.executions import dead_letter_resolution, event_reruns, repairs
from molecule.cluster.rules.executions.data_loss_window import LONG_AGO_MS
from molecule.model.codec import payload
from molecule.model.errors import Conflict, InvalidInput
from molecule.model.operations.dead_letters import RedriveArguments
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions.version_traits import TRACKS
from molecule.node.actions.repair import inputs
from molecule.node.actions.repair.cases import CaseReader, Subject
from molecule.node.actions.repair.source_reads import SourceReads
from molecule.node.actions.repair.sources import RepairSources, letter_id, owner_of
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.operation_handlers import View
from molecule.node.queries import record_names
from molecule.node.replication import protobuf_conversion
from molecule.node.submission import large_inputs
from molecule.node.submission.submitter import Submitter, new_execution_id
from molecule.repair import shared_source
from molecule.repair.facts import Plan, Way
from molecule.storage.row_types import DeadLetterRow
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w

_CLOSED_AT_ONCE: Final = 1_000
"""Further dead letters can no longer be redriven either, and the next repair closes them."""


class RepairCommands:
    """Builds the commands of one round of planning."""

    def __init__(
        self,
        sources: RepairSources,
        submitter: Submitter,
        cases: CaseReader,
        reads: SourceReads | None,
    ) -> None:
        self._reads = reads
        self._sources, self._submitter, self._cases = sources, submitter, cases

    async def fill(self, request: d.SubmitRequest, subject: Subject, plan: Plan) -> None:
        """Complete a request so that it resumes or reruns an execution."""
        view, content, repair = (
            subject.view or {},
            subject.content,
            await self._repair(subject, plan),
        )
        request.version, (request.environment, request.process) = subject.version.id, subject.owner
        self._set_flags(repair, subject, plan)
        repair.is_whole = plan.way is Way.RERUN and not subject.case.is_part
        if plan.has_new_keys and content not in (b"", b"[]"):
            content = await self._sources.payloads.expand(content)
            content = inputs.edit_input(content, {}, execution=view["id"])
            repair.skipped[:] = inputs.with_edited_ids(plan.skipped, execution=view["id"])
        elif plan.rewritten:
            content = inputs.for_rewriting(content, execution=view["id"])
        await self._take_over(repair, subject, plan)
        for submission in request.submissions:
            submission.input, submission.origin = content, view["origin"]
            submission.file = view.get("file", "")
            submission.repair.CopyFrom(repair)
            submission.came_at_ms = LONG_AGO_MS if view.get("assume") else 0
            if view["begins_at"]:
                is_rerun = plan.way is Way.RERUN
                submission.begins_at = plan.begins_at if is_rerun else view["begins_at"]
                submission.concurrency_key = view["concurrency_key"]
                submission.track.update(view["track"])
            if plan.way is Way.RESUME and subject.point is not None:
                submission.resume.CopyFrom(subject.point)
                submission.priority = view["priority"]

    async def continuation(
        self, actor: Actor, subject: Subject, plan: Plan, key: str
    ) -> c.SubmitExecution:
        """Return the command that resumes or reruns an execution."""
        request = d.SubmitRequest(retry_of=plan.execution)
        request.submissions.add(idempotency_key=key)
        await self.fill(request, subject, plan)
        try:
            return await self._submitter.prepare_command(actor, request)
        except InvalidInput:
            if plan.way is not Way.RESUME:
                raise
            # The original message may quote the input, which the caller need not be able to read.
            raise Conflict(
                f"{plan.execution} cannot be resumed: this version cannot compute its business or "
                "concurrency keys from the input"
            ) from None

    async def redrive_request(
        self, actor: Actor, row: DeadLetterRow, content: bytes, fields: RedriveArguments
    ) -> c.SubmitExecution:
        """Return the part of a redrive's command that identifies a repeated request."""
        options = [str(fields.get(name) or "") for name in ("from", "version")]
        compared = "\0".join([*options, ""]).encode() + payload.canonical(content)
        return c.SubmitExecution(
            execution=new_execution_id(wall_ms()),
            idempotency_key=f"{event_reruns.REDRIVE_KEY_PREFIX}{letter_id(row)}",
            body_digest=hashlib.sha256(compared).hexdigest(),
            actor=protobuf_conversion.actor_to_wire(actor),
            redrive=c.Redrive(
                letter=await self.reference(row),
                edited="document" in fields,
                reason=fields.get("reason", ""),
                unless_superseded=not fields.get("repeat"),
            ),
        )

    async def read_corrected(self, subject: Subject, plan: Plan) -> bytes:
        """Return a corrected record as its reader outputs it, or raise `InvalidInput`."""
        start = w.Beginning(begins_at=plan.begins_at)
        question = w.EvaluateDoor(beginning=start, inputs=[subject.content])
        reply = await self._sources.evaluate(subject.owner, subject.version.id, question)
        return reply.description or subject.content

    async def _own_keys(self, subject: Subject, view: View) -> dict[str, str]:
        """Return the business keys of a dead letter's record, which may be any row of a load."""
        row = subject.letter
        inherited = view["track"] if row is None or record_names.shares_keys(row, view) else {}
        traits = subject.version.traits
        tracked = {one.removeprefix(TRACKS) for one in traits if one.startswith(TRACKS)}
        if tracked <= inherited.keys():
            return dict(inherited)
        question = w.EvaluateDoor(finds_keys=True, inputs=[subject.content])
        (own,) = (await self._sources.evaluate(subject.owner, subject.version.id, question)).stamps
        return {**own.track, **inherited}

    async def fill_redrive(self, command: c.SubmitExecution, subject: Subject, plan: Plan) -> None:
        """Add the version, the keys, the starting step and the document to a redrive's command."""
        content, view = subject.content, subject.view
        command.version, (command.environment, command.process) = subject.version.id, subject.owner
        command.begins_at = plan.begins_at
        if view is None:
            question = w.EvaluateDoor(inputs=[content])
            (stamp,) = (
                await self._sources.evaluate(subject.owner, command.version, question)
            ).stamps
            if stamp.code:
                raise InvalidInput(stamp.message)
            command.concurrency_key = stamp.concurrency_key
            command.priority = subject.version.priority
            command.track.update(stamp.track)
            command.repair.CopyFrom(await self._repair(subject, plan))
        else:
            command.origin, command.concurrency_key = view["origin"], view["concurrency_key"]
            command.priority = view["priority"]
            command.track.update(await self._own_keys(subject, view))
            command.came_at_ms = LONG_AGO_MS if view.get("assume") else 0
            command.repair.CopyFrom(await self._repair(subject, plan))
        self._set_flags(command.repair, subject, plan)
        stored = await self._sources.payloads.payload(content, execution=command.execution)
        command.input.CopyFrom(stored)
        if not command.redrive.edited:
            parts = large_inputs.retained_references(self._sources.state(), content)
            command.input.refers_to.extend(parts)

    async def closing(
        self, actor: Actor, item: View | DeadLetterRow, *, covered_by: str, reason: str
    ) -> c.CloseFailure:
        """Return the command that closes an execution's failure or a dead letter."""
        command = c.CloseFailure(
            actor=protobuf_conversion.actor_to_wire(actor), covered_by=covered_by, reason=reason
        )
        command.repair.seen_index = self._cases.seen_index
        if isinstance(item, DeadLetterRow):
            command.environment, command.process = item.environment, item.process
            command.repair.letters.append(await self.reference(item))
        else:
            command.environment, command.process = owner_of(item)
            command.origin = item["origin"]
            if not repairs.is_closed(self._sources.state(), item["id"]):
                command.repair.closes.append(item["id"])
        return command

    async def reference(self, row: DeadLetterRow) -> c.LetterRef:
        """Return the reference with which a command resolves a dead letter."""
        reference = self._reference(row, self._held_key(row.execution))
        view = await self._sources.view(row.execution) if row.execution else None
        if view and view["state"] == ExecutionState.FAILED and await self._sources.ran_to_end(view):
            reference.failed_documents = view["dead_letters"]
        return reference

    def _set_flags(self, repair: c.Repair, subject: Subject, plan: Plan) -> None:
        repair.repeats_records = plan.repeats_records
        repair.runs_next = shared_source.must_run_next(subject.case)

    def _held_key(self, execution: str) -> str:
        key = dead_letter_resolution.held_key(self._sources.state(), execution)
        return key.key if key is not None else ""

    def _reference(self, row: DeadLetterRow, held_key: str) -> c.LetterRef:
        return c.LetterRef(
            id=letter_id(row),
            execution=row.execution,
            environment=row.environment,
            process=row.process,
            concurrency_key=held_key,
            seen_index=self._cases.seen_index,
        )

    async def _repair(self, subject: Subject, plan: Plan) -> c.Repair:
        if self._reads is not None:
            await self._reads.note_start(subject, plan)
        if subject.neighbour is not None:
            self._cases.planned[subject.owner].append(subject.neighbour)
        if subject.view is not None:
            self._cases.history.planned.append(subject.view)
        seen_index = self._cases.seen_index
        repair = c.Repair(execution=plan.execution, seen_index=seen_index, skipped=plan.skipped)
        if plan.is_current:
            state = self._sources.state()
            repair.age.input_ms, repair.age.input_serial = state.time_ms, state.serial_last + 1
            repair.age.may_overwrite = True
        elif subject.neighbour is not None and subject.neighbour.data_age is not None:
            repair.age.CopyFrom(subject.neighbour.data_age)
            repair.age.may_overwrite = plan.may_overwrite
            if plan.way is Way.RERUN and not subject.case.is_part:
                repair.age.read_ms = 0
        return repair

    async def _take_over(self, repair: c.Repair, subject: Subject, plan: Plan) -> None:
        """List the failures and the dead letters that the new execution makes obsolete."""
        if not subject.case.is_closed:
            repair.closes.append(plan.execution)
        family = await self._cases.family(subject.case.origin)
        for name in family.within(plan.execution)[:_CLOSED_AT_ONCE] if plan.covers_parts else ():
            if (view := await self._sources.view(name)) is None:
                continue
            is_open = not repairs.is_closed(self._sources.state(), name)
            if is_open and view["state"] != ExecutionState.COMPLETED and name != plan.execution:
                repair.closes.append(name)
            if not view["dead_letters"]:
                continue
            key = self._held_key(name)
            async with aclosing(self._sources.letters(name, only_open=True)) as rows:
                async for row in rows:
                    if len(repair.letters) >= _CLOSED_AT_ONCE:
                        break
                    repair.letters.append(self._reference(row, key))
