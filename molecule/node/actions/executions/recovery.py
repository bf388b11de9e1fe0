"""Resume a failed execution at its failed step, or retry an execution with edited input.

Both start a new execution with the same origin. A resumed execution keeps the effect keys. An
edited input gets new document ids, and with them new effect keys, so that no target mistakes an
edited request for a duplicate.

Invariant: an execution is continued in one of these ways at most once, and only while it is the
latest attempt at its input.
"""

import hashlib
import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.cluster.rules.executions import resume_points
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.document import Stored
from molecule.model.encoding import lossless_json, payload
from molecule.model.encoding.long_results import SUMMARY_MEDIA_TYPE
from molecule.model.errors import (
    Conflict,
    InvalidInput,
    KeyConflict,
    MoleculeError,
    Purged,
    Unavailable,
    WrongState,
)
from molecule.model.naming.ids import DocumentId, IdempotencyKey
from molecule.model.operations.executions import (
    GET_EXECUTION,
    RESUME_EXECUTION,
    RETRY_EDITED,
    EditArguments,
    ResumeArguments,
)
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState
from molecule.model.runtime.failed_steps import RESUME_SLOT
from molecule.model.runtime.version_traits import SKIPS_SEEN_INPUT
from molecule.node.access import version_permissions
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.actions.executions.execution_retry import RetryBuilder
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.queries.executions.past_effects import read_past_effects
from molecule.node.queries.executions.retries import RECOVERY_KEY_PREFIX
from molecule.node.queries.router import QueryRouter
from molecule.node.submission.submitter import AskWorker, Submitter
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w

_Call = ActionCall[ResumeArguments] | ActionCall[EditArguments]
_EDIT_MARK: Final = re.compile(r"~\d+~\d+$")


class RecoveryActions:
    """Resumes failed executions, and retries executions with edited input."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        reads: QueryRouter,
        store: StateStore,
        payloads: PayloadStore,
        submitter: Submitter,
        ask_worker: AskWorker,
    ) -> None:
        self._state, self._reads, self._store, self._payloads = state, reads, store, payloads
        self._submitter, self._ask_worker = submitter, ask_worker
        self._retries = RetryBuilder(reads=reads, store=store, payloads=payloads)

    @handles_action(RESUME_EXECUTION)
    async def _handle_resume(self, call: ActionCall[ResumeArguments]) -> View:
        original = await self._original(call)
        view = _view(original) | {"step": original.get("step") or ""}
        try:
            is_repeat = self._is_repeat(call)
            request = await self._request(call, original, is_repeat=is_repeat, has_new_keys=False)
            point = None if is_repeat else await self._resume_point(original)
            view["version"] = self._version(request)
            if point is not None:
                await self._check_version(request, w.EvaluateDoor(resume=point))
        except (Conflict, WrongState, Purged) as error:
            return _refuse(call, view, f"{call.name} cannot be resumed", error)
        if call.arguments.get("plan"):
            return view
        try:
            command = await self._submitter.prepare_command(call.actor, request)
        except InvalidInput:
            # The original message may quote the input, which the caller need not be able to read.
            raise Conflict(
                f"{call.name} cannot be resumed: this version cannot compute its business or "
                "concurrency keys from the input"
            ) from None
        if point is not None:
            command.resume.CopyFrom(point)
        command.priority = original["priority"]
        return view | {"execution": await self._commit(call, command)}

    async def _resume_point(self, original: View) -> c.ResumePoint:
        if original["state"] != ExecutionState.FAILED:
            raise Conflict(f"it is {original['state']}, so it has no failed step")
        point = await self._stored_point(original["id"])
        if point is None:
            raise Conflict("it ended without saving its documents, for example after a timeout")
        if point.refusal:
            raise Conflict(point.refusal)
        if not resume_points.is_retained(self._state(), point.position):
            raise Conflict("its documents were purged")
        return point

    async def _stored_point(self, execution: str) -> c.ResumePoint | None:
        row = await self._store.payload(execution, RESUME_SLOT)
        return c.ResumePoint.FromString(await self._payloads.read_row(row)) if row else None

    @handles_action(RETRY_EDITED)
    async def _handle_edit(self, call: ActionCall[EditArguments]) -> View:
        original = await self._original(call)
        policy.require(call.actor, READ_PAYLOADS, _resource(original))
        view, warnings = _view(original), []
        try:
            is_repeat = self._is_repeat(call)
            request = await self._request(call, original, is_repeat=is_repeat, has_new_keys=True)
            view["version"] = self._version(request)
            if not is_repeat:
                view["warnings"] = warnings = await self._repetitions(original, request)
        except (Conflict, WrongState, Purged) as error:
            return _refuse(call, view, f"{call.name} cannot be retried", error)
        (submission,) = request.submissions
        edits = call.arguments.get("documents") or {}
        content = await self._payloads.expand(submission.input)
        submission.input = edit_input(content, edits, execution=call.name)
        if call.arguments.get("plan"):
            return view
        if warnings and not call.arguments.get("repeat"):
            raise Conflict(f"{'; '.join(warnings)}. To run the edited input anyway, set repeat")
        command = await self._submitter.prepare_command(call.actor, request)
        return view | {"execution": await self._commit(call, command)}

    async def _repetitions(self, original: View, request: d.SubmitRequest) -> list[str]:
        """Describe the effects that running the input with new effect keys may repeat or skip."""
        attempts = await self._reads.executions.retries.attempts(original)
        past = await read_past_effects(self._reads.read, attempts.every)
        keys = w.NewKeys(affected_steps=past.ran, is_complete=past.is_complete)
        states = {name: await self._ended_as(name) for name in attempts.every}
        for name, ended in states.items():
            point = await self._stored_point(name)
            # Without a resume point, nothing records the steps that were interrupted.
            keys.is_complete &= point is not None or ended == ExecutionState.COMPLETED
            if point is not None:
                keys.affected_steps.extend(point.affected_steps)
                past.stopped.discard((name, point.step))
        keys.affected_steps.extend(step for _, step in past.stopped)
        warnings = []
        if past.once:
            warnings.append(
                "these steps must not happen twice, may already have had an effect, and would "
                f"run again: {', '.join(past.once)}"
            )
        if not past.is_complete:
            warnings.append("the timeline is incomplete, so any step may have had an effect")
        if running := [name for name in states if name in self._state().executions]:
            warnings.append(f"execution {running[0]} is still working on the same input")
        _, version = self._submitter.find_deployment(request)
        if SKIPS_SEEN_INPUT in version.traits and ExecutionState.COMPLETED in states.values():
            warnings.append("a dedup or diff step may drop the edited input as already processed")
        try:
            await self._check_version(request, w.EvaluateDoor(new_keys=keys))
        except Conflict as error:
            warnings.append(error.message)
        return warnings

    async def _ended_as(self, execution: str) -> str:
        row = await self._store.history_one(execution)
        return row.state if row is not None else ""

    async def _original(self, call: _Call) -> View:
        original = await self._reads.read(GET_EXECUTION, call.name, {})
        if version := call.arguments.get("version"):
            target = _resource(original)
            version_permissions.require_version_choice(call.actor, self._state(), target, version)
        return original

    def _is_repeat(self, call: _Call) -> bool:
        """Return whether the request can only fetch the outcome of an earlier one."""
        return not call.arguments.get("plan") and _key(call) in self._state().keys

    async def _request(
        self, call: _Call, original: View, *, is_repeat: bool, has_new_keys: bool
    ) -> d.SubmitRequest:
        """Return the submission of the execution's input, unless a later attempt has it."""
        is_finished = original["state"] in TERMINAL
        if is_finished and self._reads.executions.are_documents_purged(original):
            raise Conflict("its documents were purged")
        if original["durability"] != "durable":
            raise Conflict("a volatile execution stores no documents")
        later = (await self._reads.executions.retries.attempts(original)).later
        if later and not is_repeat:
            raise Conflict(f"its input was already run again as {later[-1]}: continue from there")
        # If the key has just expired, a repeated request must not start anything.
        submission = d.Submission(idempotency_key=_key(call), expires_at_ms=int(is_repeat))
        request = d.SubmitRequest(
            retry_of=call.name, version=call.arguments.get("version", ""), submissions=[submission]
        )
        return await self._retries.build_request(
            request, is_known=is_repeat, has_new_keys=has_new_keys, is_resume=not has_new_keys
        )

    def _version(self, request: d.SubmitRequest) -> str:
        """Fix the request's version, so that it runs the one that was checked."""
        _, version = self._submitter.find_deployment(request)
        if version.durability != "durable":
            raise Conflict(f"process {request.process} is now {version.durability}")
        request.version = version.id
        return version.id

    async def _check_version(self, request: d.SubmitRequest, check: w.EvaluateDoor) -> None:
        """Have a worker check the version. The node never loads process definitions."""
        check.version, check.process = request.version, request.process
        check.environment = request.environment
        reply = await self._ask_worker(w.WorkerRequest(door=check))
        if reply.code:
            raise (Conflict if reply.code == Conflict.code else Unavailable)(reply.message)

    async def _commit(self, call: _Call, command: c.SubmitExecution) -> str:
        result = await self._submitter.commit(command, within_s=call.within_s)
        if isinstance(result.refusal, KeyConflict):
            other = self._state().keys.get(_key(call)) or "another execution"
            raise Conflict(f"the input of {call.name} was already run again as {other}")
        if result.refusal is not None:
            raise result.refusal
        await call.wait_until_visible()
        return result.execution


def edit_input(content: bytes, edits: Mapping[str, Any], *, execution: str) -> bytes:
    """Return encoded documents with these values, by document id, and with new ids.

    Every id changes, because a step that combines documents takes its id from the first one.
    """
    documents = payload.decode_documents(content) if content else ()
    if not documents:
        raise InvalidInput(f"execution {execution} has no input documents: retry it unchanged")
    if documents[0].media_type == SUMMARY_MEDIA_TYPE:
        raise InvalidInput(
            f"the input of execution {execution} is too large to edit (document_bytes_max): "
            "correct the file and deliver it again, or retry it unchanged"
        )
    editable = [_marked(one.id, "") for one in documents if not isinstance(one.value, Stored)]
    edits = {_marked(name, ""): value for name, value in edits.items()}
    if unknown := sorted(set(edits) - set(editable)):
        raise InvalidInput(
            f"the input has no document {unknown[0]} that can be edited; its ids start with: "
            f"{', '.join(editable[:10]) or '(none, because a large file cannot be edited)'}",
            field="documents",
        )
    encoded = lossless_json.dumps(edits)
    if b'"$bytes":{' in encoded:
        raise InvalidInput("`$bytes` must hold base64 text", field="documents")
    values = payload.decode_value(encoded)
    # An execution is edited at most once, so its id makes the new ids unique.
    number = int.from_bytes(hashlib.sha256(execution.encode()).digest()[:8])
    mark = f"~{number % 10**7}~{number // 10**7 % 10**7}"
    return payload.encode_documents(
        [
            replace(
                one.with_value(values.get(_marked(one.id, ""), one.value)), id=_marked(one.id, mark)
            )
            for one in documents
        ]
    )


def _marked(name: str, mark: str) -> DocumentId:
    """Set the mark of an edit on the first part of an id, which keeps its relation to a parent."""
    root, dot, rest = name.partition(".")
    return DocumentId(f"{_EDIT_MARK.sub('', root)}{mark}{dot}{rest}")


def _key(call: _Call) -> IdempotencyKey:
    return IdempotencyKey(f"{RECOVERY_KEY_PREFIX}{call.name}")


def _resource(execution: View) -> Resource:
    return Resource(execution["environment"], execution["process"])


def _view(original: View) -> dict[str, Any]:
    unset = dict.fromkeys(("execution", "version", "step", "refused"), "")
    return {"retry_of": original["id"], **unset, "warnings": []}


def _refuse(call: _Call, view: View, summary: str, cause: MoleculeError) -> View:
    """Return a plan that reports the refusal, or raise it if the request is not for a plan."""
    if call.arguments.get("plan"):
        return {**view, "refused": cause.message}
    raise Conflict(f"{summary}: {cause.message}") from cause
