"""Mock the users who decide `approval` steps, as soon as such a step waits.

Invariant: an approval that is requested again by a later attempt gets the same decision.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from molecule.engine.checkpoints import approval_codec
from molecule.engine.protocol.events import StoredSignal
from molecule.engine.protocol.instructions import Awaited, Finish
from molecule.model.naming import approval_ids
from molecule.model.naming.ids import EffectKey, SignalId
from molecule.rehearsal.mock_targets import MissingAnswer

APPROVAL_STEP: Final = "approval"
"""The type of the step that requests an approval."""
_BY: Final = "case"
_Key = tuple[str, EffectKey]


class MockApprovers:
    """The mocked approvers of one test case.

    Their decisions are collected in `responses`. `before` holds the decisions of an earlier run,
    which are repeated. If `agree` is true, an approval that has no mocked answer is decided with
    its first choice, and its step is added to `agreed`.
    """

    def __init__(
        self,
        answers: Mapping[str, Any],
        before: Mapping[_Key, Sequence[Any]],
        responses: dict[_Key, list[Any]],
        *,
        agree: bool = False,
    ) -> None:
        self._agree = agree
        self.agreed: set[str] = set()
        self._answers = answers
        self._before = before
        self._responses = responses
        self._taken: dict[str, int] = {}

    def decide(self, finish: Finish, *, at_ms: int) -> tuple[StoredSignal, ...]:
        """Return the test case's decisions for the open approvals. Raises `MissingAnswer`."""
        if finish.checkpoint is None:
            return ()
        pending = approval_codec.open_approvals(finish.checkpoint.position)
        signals = []
        for awaited in finish.awaited:
            step = approval_ids.step_for_signal(awaited.name)
            if awaited.correlation not in pending:
                continue
            choices = pending[awaited.correlation].question.choices
            if step in self._answers:
                answer, when_ms = self._answer(step, awaited, at_ms)
            elif self._agree:
                self.agreed.add(step)
                answer, when_ms = choices[0], at_ms
            else:
                continue
            decision = _to_decision(answer)
            if decision["choice"] not in choices:
                message = (
                    f"{decision['choice']!r} is not a valid answer for {step}; choose one of "
                    f"{', '.join(choices)}"
                )
                raise MissingAnswer(message)
            name = SignalId(approval_ids.signal_for_step(awaited.correlation))
            signals.append(StoredSignal(name, awaited, decision, when_ms))
        return tuple(signals)

    def _answer(self, step: str, awaited: Awaited, at_ms: int) -> tuple[Any, int]:
        """Return the decision and its time; a decision made before a crash keeps its time."""
        key = (step, EffectKey(awaited.correlation))
        if key not in self._responses:
            before = self._before.get(key)
            self._responses[key] = [before[0] if before else (self._next(step), at_ms)]
        answer, when_ms = self._responses[key][0]
        return answer, when_ms

    def _next(self, step: str) -> Any:
        configured = self._answers[step]
        if not isinstance(configured, list):
            return configured
        number = self._taken[step] = self._taken.get(step, 0) + 1
        if number > len(configured):
            raise MissingAnswer(
                f"{step} requests approval number {number}, beyond the {len(configured)} "
                "listed in `answers`"
            )
        return configured[number - 1]


def _to_decision(answer: Any) -> dict[str, Any]:
    """Normalize an answer, which is either a choice or `{choice, by, comment}`."""
    fields = answer if isinstance(answer, dict) else {"choice": answer}
    if "choice" not in fields or set(fields) - {"choice", "by", "comment"}:
        raise MissingAnswer("a decision must be one of the choices, or {choice, by, comment}")
    return {"by": _BY, "comment": "", **fields}
