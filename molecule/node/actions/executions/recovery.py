"""Resume a failed execution at its failed step, or retry an execution with edited input.

Both start a new execution with the same origin, as the repair planner allows.

Invariant: an execution is continued in one of these ways at most once, and only while it is the
latest attempt at its input.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.cluster.state.hashing import fingerprint
from molecule.model.errors import (
    Conflict,
    KeyConflict,
    MoleculeError,
    Purged,
    WrongState,
)
from molecule.model.naming.ids import ExecutionId, IdempotencyKey
from molecule.model.operations.executions import (
    GET_EXECUTION,
    RESUME_EXECUTION,
    RETRY_EDITED,
    EditArguments,
    ResumeArguments,
)
from molecule.node.access import version_permissions
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.actions.repair.cases import Subject
from molecule.node.actions.repair.planning import Repairs, request_of
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.queries.executions.retries import RECOVERY_KEY_PREFIX
from molecule.node.submission.submitter import body_digest
from molecule.repair import planner
from molecule.repair.facts import RepairRequest, Way

_Call = ActionCall[ResumeArguments] | ActionCall[EditArguments]


class RecoveryActions:
    """Resumes failed executions, and retries executions with edited input."""

    def __init__(self, repairs: Repairs) -> None:
        self._repairs, self._state = repairs, repairs.sources.state

    @handles_action(RESUME_EXECUTION)
    async def _handle_resume(self, call: ActionCall[ResumeArguments]) -> View:
        original = await self._original(call)
        view = _view(original) | {"step": original.get("step") or ""}
        return await self._continue(call, view, request_of(call.arguments, Way.RESUME), None)

    @handles_action(RETRY_EDITED)
    async def _handle_edit(self, call: ActionCall[EditArguments]) -> View:
        original = await self._original(call)
        policy.require(call.actor, READ_PAYLOADS, _resource(original))
        request = replace(request_of(call.arguments, Way.RERUN), has_new_keys=True)
        if call.arguments.get("plan"):
            request = replace(request, may_repeat=True, may_overwrite=True)
        edits = call.arguments.get("documents") or {}
        return await self._continue(call, _view(original), request, edits)

    async def _continue(
        self,
        call: _Call,
        view: dict[str, Any],
        request: RepairRequest,
        edits: Mapping[str, Any] | None,
    ) -> View:
        planning, key = self._repairs.start(), f"{RECOVERY_KEY_PREFIX}{call.name}"
        summary = f"{call.name} cannot be {'resumed' if edits is None else 'retried'}"
        try:
            original = await planning.finished(call.name)
            version = call.arguments.get("version") or ""
            subject, plan = await planning.execution(original, request, version, edits)
            if subject.version.durability != "durable":
                raise Conflict(f"process {original['process']} is now {subject.version.durability}")
        except (Conflict, WrongState, Purged) as error:
            return _refuse(call, view, summary, error)
        view["version"] = subject.version.id
        known = None if call.arguments.get("plan") else self._state().keys.get(IdempotencyKey(key))
        if known and self._is_same_request(known, subject):
            return view | {"execution": known}
        if plan.way not in request.ways:
            records = "" if call.arguments.get("plan") else planner.named_records(plan)
            return _refuse(call, view, summary, Conflict(planner.explain(plan) + records))
        view["warnings"] = list(map(str, plan.objections))
        if call.arguments.get("plan"):
            return view
        command = await planning.commands.continuation(call.actor, subject, plan, key)
        result = await self._repairs.submitter.commit(command, within_s=call.within_s)
        if isinstance(result.refusal, KeyConflict):
            raise Conflict(f"the input of {call.name} was already run again")
        if result.refusal is not None:
            raise result.refusal
        await call.wait_until_visible()
        return view | {"execution": result.execution}

    def _is_same_request(self, known: ExecutionId, subject: Subject) -> bool:
        """Return whether an earlier request for this execution had the same input."""
        earlier = self._state().executions.get(known) or self._state().ended[known]
        return earlier.body_digest == fingerprint(body_digest(*subject.owner, subject.content))

    async def _original(self, call: _Call) -> View:
        original = await call.read(GET_EXECUTION, call.name, {})
        if version := call.arguments.get("version"):
            target = _resource(original)
            version_permissions.require_version_choice(call.actor, self._state(), target, version)
        return original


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
