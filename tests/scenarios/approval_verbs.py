"""Scenario verbs for approvals, child executions and dispatches."""

from typing import Any

from molecule.wire.v1 import commands_pb2 as wire
from tests.scenarios.script import Command
from tests.scenarios.signal_verbs import SignalVerbs
from tests.scenarios.submission_inputs import input_of, key_of
from tests.scenarios.world import ENVIRONMENT


class ApprovalVerbs(SignalVerbs):
    """The part of `Runner` with these verbs."""

    def do_decide(self, command: Command) -> None:
        """decide e1 approve by=ann: decide the approval of the step `ok`."""
        execution, choice = command.words
        by = command.options.get("by", "ann")
        signal = wire.SignalExecution(
            execution=execution,
            signal="approval:c1",
            name="approval:ok",
            correlation="c1",
            body_digest=f"{choice} {by}",
            payload=wire.Payload(inline=b"1"),
            actor=wire.Actor(kind="user", name=by),
        )
        self._propose(decide_approval=wire.DecideApproval(signal=signal, choice=choice))

    def _say_ask(self, name: str, token: int, command: Command) -> dict[str, Any]:
        """say n1 ask e1 token=1 within=1h: wait for an approval at the step `ok`."""
        end = wire.EndAttempt(
            execution=name,
            token=token,
            state="WAITING",
            reason="approval",
            awaited=[wire.Awaited(name="approval:ok", correlation="c1")],
            wait_ms=command.duration_ms("within", "0s"),
        )
        return {"end_attempt": end}

    def _say_part(self, name: str, token: int, command: Command) -> dict[str, Any]:
        """say n1 part e1 token=1 effect=f1: start a child execution."""
        result = wire.BeginPart(
            execution=name,
            token=token,
            sequence=command.number("sequence", 0),
            effect_key=command.options["effect"],
            step="each",
            input=input_of(name),
        )
        return {"begin_part": result}

    def _say_dispatch(self, name: str, token: int, command: Command) -> dict[str, Any]:
        """say n1 dispatch e1 token=1 effect=f1 as=e2 wait=yes: dispatch another execution."""
        effect, started = command.options["effect"], command.options["as"]
        submission = wire.SubmitExecution(
            execution=started,
            idempotency_key=key_of(effect),
            body_digest=effect,
            environment=ENVIRONMENT,
            process="orders",
            input=input_of(started),
        )
        result = wire.DispatchExecution(
            execution=name,
            token=token,
            sequence=command.number("sequence", 0),
            effect_key=effect,
            submission=submission,
            wait="wait" in command.options,
        )
        return {"dispatch_execution": result}
