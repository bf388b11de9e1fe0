"""Mock the users who decide `approval` steps, as soon as such a step waits.

Invariant: an approval that is requested again by a later attempt gets the same decision.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from molecule.engine import questions
from molecule.engine.events import SignalKept
from molecule.engine.instructions import Awaited, Finish
from molecule.model import approvals
from molecule.model.ids import EffectKey, SignalId
from molecule.rehearsal.outside import Unanswered

ASKS: Final = "approval"
"""The type of the step that requests an approval."""
_BY: Final = "case"
_Key = tuple[str, EffectKey]


class People:
    """The mocked approvers of one test case.

    `responses` collects their decisions, and `before` holds those of an earlier run. With `agree`,
    an approval without an answer gets its first choice, and its step is added to `agreed`.
    """

    def __init__(
        self,
        answers: Mapping[str, Any],
        before: Mapping[_Key, Sequence[Any]],
        heard: dict[_Key, list[Any]],
        *,
        agree: bool = False,
    ) -> None:
        self._agree = agree
        self.agreed: set[str] = set()
        self._answers = answers
        self._before = before
        self._heard = heard
        self._taken: dict[str, int] = {}

    def decide(self, finish: Finish, *, at_ms: int) -> tuple[SignalKept, ...]:
        """Return the test case's decisions for the open approvals. Raises `MissingAnswer`."""
        if finish.checkpoint is None:
            return ()
        asked = questions.asked(finish.checkpoint.position)
        found = []
        for one in finish.awaited:
            step = approvals.step_of(one.name)
            if one.correlation not in asked:
                continue
            choices = asked[one.correlation].question.choices
            if step in self._answers:
                answer, when_ms = self._answer(step, one, at_ms)
            elif self._agree:
                self.agreed.add(step)
                answer, when_ms = choices[0], at_ms
            else:
                continue
            told = _told(answer)
            if told["choice"] not in choices:
                what = (
                    f"{told['choice']!r} is not a valid answer for {step}; choose one of "
                    f"{', '.join(choices)}"
                )
                raise Unanswered(what)
            name = SignalId(approvals.signal_of(one.correlation))
            found.append(SignalKept(name, one, told, when_ms))
        return tuple(found)

    def _answer(self, step: str, asked: Awaited, at_ms: int) -> tuple[Any, int]:
        """Return the decision and its time; a decision made before a crash keeps its time."""
        key = (step, EffectKey(asked.correlation))
        if key not in self._heard:
            before = self._before.get(key)
            self._heard[key] = [before[0] if before else (self._next(step), at_ms)]
        answer, when_ms = self._heard[key][0]
        return answer, when_ms

    def _next(self, step: str) -> Any:
        given = self._answers[step]
        if not isinstance(given, list):
            return given
        number = self._taken[step] = self._taken.get(step, 0) + 1
        if number > len(given):
            raise Unanswered(
                f"{step} requests {number} approvals but has only {len(given)} answers"
            )
        return given[number - 1]


def _told(answer: Any) -> dict[str, Any]:
    """Normalize an answer, which is either a choice or `{choice, by, comment}`."""
    given = answer if isinstance(answer, dict) else {"choice": answer}
    if "choice" not in given or set(given) - {"choice", "by", "comment"}:
        raise Unanswered("a decision must be one of the choices, or {choice, by, comment}")
    return {"by": _BY, "comment": "", **given}
