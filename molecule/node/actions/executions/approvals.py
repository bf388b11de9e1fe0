"""Record a user's decision on a pending approval.

Invariant: only the caller whose decision was accepted gets a success response. Every other caller
gets an error that names who decided.
"""

import hashlib
from typing import Final

from molecule.access.policy import Actor
from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.state.command_outcome import Applied, Rejected
from molecule.config import Limits
from molecule.model import instants
from molecule.model.codec import payload
from molecule.model.errors import InvalidInput, LimitExceeded, MoleculeError, Unavailable
from molecule.model.naming import approval_ids
from molecule.model.operations.executions import DECIDE_APPROVAL, DecisionArguments
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.access.approvers import check_approver
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.queries.approvals import ApprovalQueries
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c

_RUNNABLE_STATES: Final = (ExecutionState.PENDING, ExecutionState.ASSIGNED)


class ApprovalActions:
    """Authorizes, validates and proposes approval decisions."""

    def __init__(self, *, forwarder: Forwarder, reads: ApprovalQueries, limits: Limits) -> None:
        self._forwarder = forwarder
        self._reads = reads
        self._limits = limits

    @handles_action(DECIDE_APPROVAL)
    async def _handle_decide(self, call: ActionCall[DecisionArguments]) -> View:
        """Record the decision. Repeating it as the same actor changes nothing.

        Raises `Decided` if a different decision exists. Raises `Unavailable` while the execution is
        pending or running, for example after a decision on another document; a retry may then
        succeed.
        """
        name = call.name
        choice, comment = str(call.arguments["choice"]), str(call.arguments.get("comment", ""))
        allowed = self._limits.approval_comment_length_max
        if len(comment) > allowed:
            raise LimitExceeded(
                limit="approval_comment_length_max", allowed=allowed, asked=len(comment)
            )
        pending = await self._reads.pending_question(name)
        if pending is not None and (pending.question.approvers or pending.question.excluded):
            submitters = await self._reads.submitters.subjects(
                approval_ids.split_approval_id(name)[0]
            )
            check_approver(call.actor, pending.question, submitters)
        if pending is not None and choice not in pending.question.choices:
            choices = ", ".join(pending.question.choices)
            raise InvalidInput(
                f"{choice!r} is not a valid choice: choose one of {choices}", field="choice"
            )
        step = pending.step if pending is not None else ""
        command = _command(call.actor, name, step=step, choice=choice, comment=comment)
        commands = [c.Command(version=1, decide_approval=command)]
        result = await self._forwarder.propose_with_retry(commands, within_s=call.within_s)
        match result.outcomes[0]:
            case Applied(facts=facts):
                return {
                    "id": name,
                    "execution": command.signal.execution,
                    "choice": choice,
                    "by": actor_text(command.signal.actor),
                    "comment": comment,
                    "state": facts.get("state", ""),
                    "repeated": bool(facts.get("repeated", False)),
                }
            case Rejected() as rejected:
                raise await self._rejection_error(name, rejected)

    async def _rejection_error(self, name: str, rejected: Rejected) -> MoleculeError:
        facts, reason = rejected.facts, rejected.reason
        if reason == "decided":
            return _already_decided_error(
                name, str(facts["choice"]), str(facts["by"]), int(facts["at_ms"])
            )
        if reason in ("not_asked", "wrong_state"):
            decision = await self._reads.decision(name)
            if decision is not None:
                return _already_decided_error(name, decision.choice, decision.by, decision.at_ms)
        execution, _ = approval_ids.split_approval_id(name)
        if reason == "not_asked" and facts["state"] in _RUNNABLE_STATES:
            return Unavailable(
                f"execution {execution} is pending or running and cannot take a decision now; "
                "try again shortly"
            )
        return rejections.rejection_error(rejected, approval=name, execution=execution)


def _command(actor: Actor, name: str, *, step: str, choice: str, comment: str) -> c.DecideApproval:
    execution, correlation = approval_ids.split_approval_id(name)
    by = protobuf_conversion.actor_to_wire(actor)
    value = {"choice": choice, "by": actor_text(by), "comment": comment}
    content = payload.encode_value(value)
    signal = c.SignalExecution(
        execution=execution,
        signal=approval_ids.signal_for_step(correlation),
        name=approval_ids.signal_for_step(step),
        correlation=correlation,
        body_digest=hashlib.sha256(content).hexdigest(),
        payload=c.Payload(inline=content),
        actor=by,
    )
    return c.DecideApproval(signal=signal, choice=choice, comment=comment)


def _already_decided_error(name: str, choice: str, by: str, at_ms: int) -> MoleculeError:
    at = instants.format_utc(at_ms)
    rejected = Rejected("decided", {"choice": choice, "by": by, "at_ms": at_ms, "at": at})
    return rejections.rejection_error(rejected, approval=name)
