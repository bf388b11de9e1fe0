"""Discard a dead letter, or redrive its document, optionally with edits.

The state machine checks that the dead letter is still open when the command commits.

Invariant: redriving a dead letter twice creates one execution, and its effects have the same keys
as in the original execution.
"""

from collections.abc import Mapping
from typing import Any, Final

from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.handlers.executions import dead_letter_commands
from molecule.cluster.rules.executions import dead_letter_resolution
from molecule.config import Limits
from molecule.model.errors import (
    InvalidInput,
    MoleculeError,
    WrongState,
)
from molecule.model.operations.dead_letters import (
    DISCARD_DEAD_LETTER,
    GET_DEAD_LETTER,
    REDRIVE_DEAD_LETTER,
    DiscardArguments,
    RedriveArguments,
)
from molecule.model.operations.declaration.base import ReasonArguments
from molecule.node.access import version_permissions
from molecule.node.actions import change_reason
from molecule.node.actions.repair import inputs
from molecule.node.actions.repair.cases import Subject
from molecule.node.actions.repair.planning import BEGINNING, Planning, Repairs, refusal, request_of
from molecule.node.actions.repair.sources import letter_id, letter_of
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.node.submission.results import submission_result
from molecule.repair import continuations, planner
from molecule.repair.facts import Plan, Way
from molecule.storage.row_types import DeadLetterRow
from molecule.wire.v1 import commands_pb2 as c

_OTHER_WAYS: Final = ". `molecule repair` takes a safe way if there is one"


class DeadLetterActions:
    """Discards and redrives dead letters. The caller must catch up the replica first."""

    def __init__(self, *, repairs: Repairs, forwarder: Forwarder, limits: Limits) -> None:
        self._repairs, self._forwarder, self._limits = repairs, forwarder, limits
        self._state, self._reads = repairs.sources.state, repairs.sources.reads

    @handles_action(DISCARD_DEAD_LETTER)
    async def _handle_discard(self, call: ActionCall[DiscardArguments]) -> View:
        """Discard a dead letter so that it is never processed. This is idempotent."""
        discard = await self.discard_command(call.actor, call.name, call.arguments)
        command = c.Command(version=1, discard_letter=discard)
        result = await self._forwarder.propose_with_retry([command], within_s=call.within_s)
        rejections.require_applied(result, letter=call.name, execution=discard.letter.execution)
        return _response(await call.read_back(GET_DEAD_LETTER, call.name), call.arguments)

    async def discard_command(
        self, actor: Actor, name: str, fields: ReasonArguments
    ) -> c.DiscardLetter:
        """Build the command that discards a dead letter."""
        reason = change_reason.read(fields, self._limits)
        return c.DiscardLetter(
            letter=await self._repairs.start().commands.reference(
                await self._reads.dead_letters.row(name)
            ),
            actor=protobuf_conversion.actor_to_wire(actor),
            reason=reason,
        )

    @handles_action(REDRIVE_DEAD_LETTER)
    async def _handle_redrive(self, call: ActionCall[RedriveArguments]) -> View:
        if version := call.arguments.get("version"):
            row = await self._reads.dead_letters.row(call.name)
            target = Resource(row.environment, row.process)
            version_permissions.require_version_choice(call.actor, self._state(), target, version)
        if call.arguments.get("plan"):
            planned = await self.plan(call.name, call.arguments)
            view = await call.read(GET_DEAD_LETTER, call.name, {})
            return _response({**view, "plan": planned}, call.arguments)
        await self.redrive(call.actor, call.name, call.arguments, within_s=call.within_s)
        return _response(await call.read_back(GET_DEAD_LETTER, call.name), call.arguments)

    async def redrive(
        self, actor: Actor, name: str, fields: RedriveArguments, *, within_s: float
    ) -> None:
        """Submit an execution that resumes the dead letter's document where it stopped.

        In `fields`, `document` is an edited value, `from` is another starting step, `version`
        overrides the active version, and `repeat` allows `once` effects to run again. Repeating the
        request gives the same execution; a different request raises `Conflict`.
        """
        command = await self._redrive_command(actor, name, fields)
        outcome = dead_letter_commands.previous_redrive_outcome(self._state(), command)
        if outcome is None:
            result = await self._repairs.submitter.commit(command, within_s=within_s)
        else:
            result = submission_result(command, outcome)
        if result.refusal is not None:
            raise result.refusal

    async def _redrive_command(
        self, actor: Actor, name: str, fields: RedriveArguments
    ) -> c.SubmitExecution:
        """Build the command that submits a dead letter's document as a new execution.

        If the dead letter is already resolved, the version and the starting step are left out.
        """
        fields = {**fields, "reason": change_reason.read(fields, self._limits)}
        planning, row = self._repairs.start(), await self._reads.dead_letters.row(name)
        content = await self._content(row, fields)
        command = await planning.commands.redrive_request(actor, row, content, fields)
        if dead_letter_commands.previous_redrive_outcome(self._state(), command) is None:
            subject, plan = await self._plan(planning, row, content, fields)
            await planning.commands.fill_redrive(command, subject, plan)
        return command

    async def plan(self, name: str, fields: RedriveArguments) -> Mapping[str, Any]:
        """Return where a redrive would resume, or why it would be rejected. Changes nothing."""
        planning, row = self._repairs.start(), await self._reads.dead_letters.row(name)
        try:
            subject, plan = await self._plan(
                planning, row, await self._content(row, fields), fields
            )
        except MoleculeError as error:
            if not error.definite or error.retryable:
                raise
            return {"refused": error.message}
        start = plan.begins_at or BEGINNING
        warning = {"warning": planner.warning(plan)} if plan.uncompared else {}
        return {"refused": "", "version": subject.version.id, "begins_at": start, **warning}

    async def _content(self, row: DeadLetterRow, fields: RedriveArguments) -> bytes:
        stored = await self._repairs.sources.payloads.read_row(row)
        content = inputs.of_dead_letter(row, stored, fields)
        if letter_of(row).is_unreadable and "document" not in fields:
            raise WrongState(
                f"dead letter {letter_id(row)} is a record that could not be read ({row.error}). "
                "Redrive it with the corrected record as its document, or fix the file and "
                "discard it"
            )
        return content

    async def _plan(
        self, planning: Planning, row: DeadLetterRow, content: bytes, fields: RedriveArguments
    ) -> tuple[Subject, Plan]:
        """Return the plan of a redrive, or raise the reason against it."""
        name, request = letter_id(row), request_of(fields, Way.REDRIVE)
        reference = await planning.commands.reference(row)
        if refused := dead_letter_resolution.check_resolvable(self._state(), reference):
            raise rejections.rejection_error(refused, letter=name, execution=row.execution)
        version = fields.get("version") or ""
        subject, plan = await planning.dead_letter(row, content, request, version)
        if problem := continuations.start_problem(subject.case.profile, letter_of(row), request):
            raise InvalidInput(problem)
        if letter_of(row).is_unreadable and plan.way is Way.REDRIVE:
            # The record's keys may differ once its cells have their types.
            content = await planning.commands.read_corrected(subject, plan)
            subject, plan = await planning.dead_letter(row, content, request, version)
        if plan.way is not Way.REDRIVE:
            raise refusal(f"dead letter {name} cannot be redriven", plan, _OTHER_WAYS)
        return subject, plan


def _response(view: View, arguments: DiscardArguments | RedriveArguments) -> View:
    omitted = ("documents", "edited_documents") if arguments.get("show") is False else ()
    return {name: value for name, value in view.items() if name not in omitted}
