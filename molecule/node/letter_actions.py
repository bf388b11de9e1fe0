"""Discard a dead letter, or redrive its document, optionally with edits.

This module determines the document, step and version. The state machine checks that the dead letter
is still open when the command commits.

Invariant: redriving a dead letter twice creates one execution, and its effects have the same keys
as in the original execution.
"""

import hashlib
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any, Final

import orjson

from molecule.access import policy
from molecule.access.policy import Action, Actor
from molecule.cluster import apply_letters, letters
from molecule.cluster.state import ClusterState
from molecule.config import Limits
from molecule.model import payload
from molecule.model.errors import (
    Conflict,
    InvalidInput,
    MoleculeError,
    NotFound,
    Purged,
    Unavailable,
    WrongState,
)
from molecule.model.letter import came
from molecule.node import given_reasons, refusals, wire
from molecule.node.clock import wall_ms
from molecule.node.forwarder import Forwarder
from molecule.node.payloads import Payloads
from molecule.node.reads import Reads
from molecule.node.retries import LONG_AGO_MS
from molecule.node.submit import AskWorker, SubmitDoor, accepted, new_execution_id
from molecule.storage.rows import DeadLetterRow
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w

BEGINNING: Final = "/"
"""The step name that means "start from the first step"."""
_OF_TRIGGERS: Final = "bad_record"


class LetterActions:
    """Discards and redrives dead letters. The caller must catch up the replica first."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        reads: Reads,
        payloads: Payloads,
        forwarder: Forwarder,
        submit: SubmitDoor,
        ask_worker: AskWorker,
        limits: Limits,
    ) -> None:
        self._state = state
        self._reads = reads
        self._payloads = payloads
        self._forwarder = forwarder
        self._submit = submit
        self._ask_worker = ask_worker
        self._limits = limits

    async def discard(
        self, actor: Actor, name: str, fields: Mapping[str, Any], *, within_s: float
    ) -> None:
        """Discard a dead letter so that it is never processed. This is idempotent."""
        said = await self.discarding(actor, name, fields)
        command = c.Command(version=1, discard_letter=said)
        result = await self._forwarder.insist([command], within_s=within_s)
        refusals.applied(result, letter=name, execution=said.letter.execution)

    async def discarding(
        self, actor: Actor, name: str, fields: Mapping[str, Any]
    ) -> c.DiscardLetter:
        """Build the command that discards a dead letter."""
        policy.check(actor, Action.SETTLE)
        reason = given_reasons.read(fields, self._limits)
        return c.DiscardLetter(
            letter=self._ref(name, await self._reads.letters.row(name)),
            actor=wire.actor_to_wire(actor),
            reason=reason,
        )

    async def redrive(
        self, actor: Actor, name: str, fields: Mapping[str, Any], *, within_s: float
    ) -> None:
        """Submit an execution that resumes the dead letter's document where it stopped.

        In `fields`, `document` is an edited value, `from` is another starting step, `version`
        overrides the active version, and `repeat` allows `once` effects to run again. Repeating the
        request gives the same execution; a different request raises `Conflict`.
        """
        said = await self.redriving(actor, name, fields)
        outcome = apply_letters.first_answer(self._state(), said)
        if outcome is None:
            told = await self._submit.commit(said, within_s=within_s)
        else:
            told = accepted(said, outcome)
        if told.refusal is not None:
            raise told.refusal

    async def redriving(
        self, actor: Actor, name: str, fields: Mapping[str, Any]
    ) -> c.SubmitExecution:
        """Build the redrive command.

        Its details are omitted if the dead letter is already resolved.
        """
        policy.check(actor, Action.SETTLE)
        reason = given_reasons.read(fields, self._limits)
        row = await self._reads.letters.row(name)
        content = await self._content(name, row, fields)
        said = c.SubmitExecution(
            execution=new_execution_id(wall_ms()),
            idempotency_key=f"deadletter/{name}",
            body_digest=_digest(content, fields),
            actor=wire.actor_to_wire(actor),
            redrive=c.Redrive(
                letter=self._ref(name, row), edited="document" in fields, reason=reason
            ),
        )
        if apply_letters.first_answer(self._state(), said) is None:
            await self._fill(said, name, row, fields)
            said.input.CopyFrom(await self._payloads.payload(content))
        return said

    async def plan(self, actor: Actor, name: str, fields: Mapping[str, Any]) -> Mapping[str, Any]:
        """Return where a redrive would resume, or why it would be rejected. Changes nothing."""
        policy.check(actor, Action.READ)
        row = await self._reads.letters.row(name)
        said = c.SubmitExecution(redrive=c.Redrive(letter=self._ref(name, row)))
        try:
            refused = letters.refusal(self._state(), said.redrive.letter)
            if refused is not None:
                raise refusals.error_of(refused, letter=name, execution=row.execution)
            await self._content(name, row, fields)
            await self._fill(said, name, row, fields)
        except MoleculeError as error:
            if not error.definite or error.retryable:
                raise
            return {"refused": error.message}
        return {"refused": "", "version": said.version, "begins_at": said.begins_at or BEGINNING}

    async def _content(self, name: str, row: DeadLetterRow, fields: Mapping[str, Any]) -> bytes:
        """Return the failed document, with its value replaced if edited.

        Id and properties are kept.
        """
        if row.error_code == _OF_TRIGGERS:
            raise WrongState(
                f"dead letter {name} is a record that a trigger could not read, so it "
                "never reached a process and cannot be redriven: fix the record at its "
                "source, then discard the dead letter"
            )
        kept = await self._payloads.kept(row)
        if "document" not in fields:
            return kept
        (document,) = payload.decode_documents(kept)
        value = payload.decode_value(orjson.dumps(fields["document"]))
        return payload.encode_documents([replace(document, value=value)])

    async def _fill(
        self, said: c.SubmitExecution, name: str, row: DeadLetterRow, fields: Mapping[str, Any]
    ) -> None:
        """Fill in the version and starting step, and copy the keys of the original execution."""
        try:
            former = await self._reads.read("execution", row.execution, {})
        except NotFound as error:
            raise Purged(
                f"dead letter {name} cannot be redriven because its execution "
                f"{row.execution} was purged, along with its keys: submit the document as "
                "a new execution, then discard the dead letter"
            ) from error
        asked = d.SubmitRequest(
            process=row.process,
            environment=row.environment,
            version=str(fields.get("version") or ""),
        )
        deployment, version = self._submit.deployment(asked)
        if version.durability != "durable":
            raise Conflict(
                f"process {row.process} is now {version.durability}, and a redrive needs "
                "a durable version: specify the version that it originally ran on "
                "(version)"
            )
        said.environment, said.process = deployment.environment, version.process
        said.version, said.priority = version.id, former["priority"]
        said.origin, said.concurrency_key = former["origin"], former["concurrency_key"]
        said.track.update(former["track"])
        said.came_at_ms = LONG_AGO_MS if former.get("assume") else 0
        stood_at, failed_at = came(row.step)
        begins_at = str(fields.get("from") or stood_at)
        if not begins_at:
            raise InvalidInput(
                f"the step at which the document of dead letter {name} stopped is unknown: "
                "specify the step to start from"
            )
        said.begins_at = "" if begins_at == BEGINNING else begins_at
        beginning = w.Beginning(
            begins_at=said.begins_at,
            stood_at=stood_at,
            failed_at=failed_at,
            error_class=row.error_class,
            error_code=row.error_code,
            may_repeat=bool(fields.get("repeat")),
            # An operator who names a step is assumed to have checked what ran before it.
            ended_as="" if fields.get("from") else former["state"],
        )
        await self._check(said, beginning)

    async def _check(self, said: c.SubmitExecution, beginning: w.Beginning) -> None:
        """Have a worker validate the starting step. The node never loads process definitions."""
        door = w.EvaluateDoor(
            version=said.version,
            process=said.process,
            environment=said.environment,
            beginning=beginning,
        )
        reply = await self._ask_worker(w.WorkerRequest(door=door))
        if reply.code:
            kind: type[MoleculeError] = _REFUSED.get(reply.code, Unavailable)
            raise kind(reply.message)

    def _ref(self, name: str, row: DeadLetterRow) -> c.LetterRef:
        state = self._state()
        key = letters.held_key(state, row.execution)
        return c.LetterRef(
            id=name,
            execution=row.execution,
            environment=row.environment,
            process=row.process,
            concurrency_key=key.key if key is not None else "",
            seen_index=state.index,
        )


_REFUSED: Final = {InvalidInput.code: InvalidInput, Conflict.code: Conflict}


def _digest(content: bytes, fields: Mapping[str, Any]) -> str:
    """Return a digest of the request, so that a different redrive is detected as a conflict."""
    asked = [str(fields.get(name) or "") for name in ("from", "version")]
    return hashlib.sha256("\0".join([*asked, ""]).encode() + content).hexdigest()
