"""Record a user's decision on a pending approval.

Invariant: only the caller whose decision was accepted gets a success response. Every other caller
gets an error that names who decided.
"""

import hashlib
from collections.abc import Mapping
from typing import Any, Final

from molecule.access import policy
from molecule.access.policy import Action, Actor
from molecule.cluster.apply_deployments import actor_text
from molecule.cluster.outcome import Applied, Rejected
from molecule.config import Limits
from molecule.model import approvals, instants, payload
from molecule.model.errors import InvalidInput, LimitExceeded, MoleculeError, Unavailable
from molecule.model.execution import ExecutionState
from molecule.node import refusals, wire
from molecule.node.approval_reads import ApprovalReads
from molecule.node.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c

_AT_WORK: Final = (ExecutionState.PENDING, ExecutionState.ASSIGNED)


class Approvals:
    """Authorizes, validates and proposes approval decisions."""

    def __init__(self, *, forwarder: Forwarder, reads: ApprovalReads, limits: Limits) -> None:
        self._forwarder = forwarder
        self._reads = reads
        self._limits = limits

    async def decide(
        self, actor: Actor, name: str, fields: Mapping[str, Any], *, within_s: float
    ) -> dict[str, Any]:
        """Record the decision. Repeating it as the same actor changes nothing.

        Raises `Decided` if a different decision exists. Raises `Unavailable` while the execution is
        pending or running, for example after a decision on another document; a retry may then
        succeed.
        """
        policy.check(actor, Action.DECIDE)
        choice, comment = str(fields["choice"]), str(fields.get("comment", ""))
        allowed = self._limits.approval_comment_length_max
        if len(comment) > allowed:
            raise LimitExceeded(
                limit="approval_comment_length_max", allowed=allowed, asked=len(comment)
            )
        asked = await self._reads.asked(name)
        if asked is not None and choice not in asked.question.choices:
            known = ", ".join(asked.question.choices)
            raise InvalidInput(
                f"{choice!r} is not a valid choice: choose one of {known}", field="choice"
            )
        step = asked.step if asked is not None else ""
        command = _command(actor, name, step=step, choice=choice, comment=comment)
        said = [c.Command(version=1, decide_approval=command)]
        result = await self._forwarder.insist(said, within_s=within_s)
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
                raise await self._refusal(name, rejected)

    async def _refusal(self, name: str, rejected: Rejected) -> MoleculeError:
        facts, reason = rejected.facts, rejected.reason
        if reason == "decided":
            return _decided(name, str(facts["choice"]), str(facts["by"]), int(facts["at_ms"]))
        if reason in ("not_asked", "wrong_state"):
            known = await self._reads.decided(name)
            if known is not None:
                return _decided(name, known.choice, known.by, known.at_ms)
        execution, _ = approvals.parts_of(name)
        if reason == "not_asked" and facts["state"] in _AT_WORK:
            return Unavailable(
                f"execution {execution} is pending or running and cannot take a decision now; "
                "try again shortly"
            )
        return refusals.error_of(rejected, approval=name, execution=execution)


def _command(actor: Actor, name: str, *, step: str, choice: str, comment: str) -> c.DecideApproval:
    execution, correlation = approvals.parts_of(name)
    by = wire.actor_to_wire(actor)
    value = {"choice": choice, "by": actor_text(by), "comment": comment}
    content = payload.encode_value(value)
    signal = c.SignalExecution(
        execution=execution,
        signal=approvals.signal_of(correlation),
        name=approvals.signal_of(step),
        correlation=correlation,
        body_digest=hashlib.sha256(content).hexdigest(),
        payload=c.Payload(inline=content),
        actor=by,
    )
    return c.DecideApproval(signal=signal, choice=choice, comment=comment)


def _decided(name: str, choice: str, by: str, at_ms: int) -> MoleculeError:
    at = instants.shown(at_ms)
    rejected = Rejected("decided", {"choice": choice, "by": by, "at_ms": at_ms, "at": at})
    return refusals.error_of(rejected, approval=name)
