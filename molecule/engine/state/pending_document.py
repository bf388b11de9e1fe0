"""The wait state of one document in a paused frame (`frames.py`)."""

from dataclasses import dataclass, replace

from molecule.component.approval_pause import Question
from molecule.engine.protocol.instructions import Awaited


@dataclass(slots=True)
class Pending:
    """A document that waits for a signal or until `due_ms`, where 0 means no time limit."""

    due_ms: int
    awaited: Awaited | None = None
    fails: bool = False
    """Whether the document fails if no signal arrives in time."""
    question: Question | None = None
    """The approval question, if the awaited signal is a user's decision."""

    @property
    def record(self) -> str:
        """The correlation id, if the document waits for an approval with `ask_once_per`."""
        return self.question.record if self.question else ""

    @property
    def announced(self) -> Awaited:
        """The awaited signal, with the route and the sent values of an approval."""
        awaited = self.awaited or Awaited("")
        if self.question is None:
            return awaited
        return replace(awaited, notify=self.question.notify, sent=self.question.sent)
