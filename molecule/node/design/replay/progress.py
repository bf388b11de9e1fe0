"""Add up the pages of a replay. The totals travel in the cursor, so any node can continue.

A caller can alter its cursor. A decision must therefore rest on `Replays.verdict`, not on a page.
"""

import base64
from collections import Counter
from collections.abc import Mapping
from typing import Annotated, Any, Final, Self

from pydantic import BaseModel, Field, NonNegativeInt

from molecule.model.errors import InvalidInput
from molecule.model.replay_skips import EXPLANATIONS, Skip
from molecule.model.responses.replays import ReplayCounts, ReplayVerdict, SkippedExecutions

_FIELDS_MAX: Final = 50
_NAMED_FIELDS_MAX: Final = 3
_EXAMPLES_PER_KIND: Final = 3
_KINDS_PER_OUTCOME: Final = 7
_Time = Annotated[int, Field(ge=0, lt=2**53)]


class Progress(BaseModel):
    """The position and the totals of a replay."""

    digest: str
    only: frozenset[str] | None = Field(None, max_length=1)
    since_ms: _Time
    until_ms: _Time
    total: NonNegativeInt = 0
    position: str = ""
    carries_state: bool = False
    """Whether the executions run in the order of their acceptance, instead of newest first."""
    after: tuple[_Time, str] | None = None
    """The position in that order."""
    first_ended_ms: _Time = 0
    """In that order, the time from which the executions are within the limit."""
    state: str = Field("", max_length=64)
    """The secret name under which a worker holds the stored state that the last page left."""
    sampled: list[str] = Field(default_factory=list, max_length=1_000)
    """The steps whose recorded outputs hold responses."""
    page_size: int = Field(50, ge=1)
    reads: NonNegativeInt = 0
    outcomes: Counter[str] = Field(default_factory=Counter)
    reasons: Counter[Skip] = Field(default_factory=Counter)
    fields: Counter[str] = Field(default_factory=Counter)
    shown: dict[str, Counter[str]] = Field(default_factory=dict)
    """The number of examples so far, by outcome and kind of difference."""

    @classmethod
    def of_cursor(cls, cursor: str) -> Self:
        """Decode a cursor. Raises `InvalidInput`."""
        try:
            return cls.model_validate_json(base64.urlsafe_b64decode(cursor))
        except ValueError:
            message = "cursor must be the `next` value of the previous page"
            raise InvalidInput(message, field="cursor") from None

    @property
    def cursor(self) -> str:
        """The cursor of the next page."""
        return base64.urlsafe_b64encode(self.model_dump_json().encode()).decode()

    @property
    def done(self) -> int:
        """The number of executions that have an outcome."""
        return self.outcomes.total()

    def count(self, result: Mapping[str, Any]) -> None:
        """Count the outcome of one execution."""
        self.outcomes[result["outcome"]] += 1
        if "reason" in result:
            self.reasons[Skip(result["reason"])] += 1

    def add_details(self, result: Mapping[str, Any]) -> bool:
        """Count the fields that differ, and return whether to show the result as an example."""
        for name in result["fields"]:
            if name in self.fields or len(self.fields) < _FIELDS_MAX:
                self.fields[name] += 1
        shown, kind = self.shown.setdefault(result["outcome"], Counter()), result["kind"]
        if shown[kind] >= _EXAMPLES_PER_KIND or len({*shown, kind}) > _KINDS_PER_OUTCOME:
            return False
        shown[kind] += 1
        return True

    def counts(self) -> ReplayCounts:
        """Return the number of executions with each outcome."""
        outcomes = self.outcomes
        return {
            "same": outcomes["same"],
            "different": outcomes["different"],
            "failing": outcomes["failing"],
            "fixed": outcomes["fixed"],
            "skipped": outcomes["skipped"],
        }

    def skipped(self) -> list[SkippedExecutions]:
        """Return the reasons for skipping, the most frequent first."""
        return [
            {"reason": reason.value, "count": count, "explanation": EXPLANATIONS[reason]}
            for reason, count in self.reasons.most_common()
        ]

    def verdict(self) -> ReplayVerdict:
        """Return the worst finding. Only a finished replay without gaps can be `same`."""
        if self.outcomes["failing"]:
            return "failing"
        if self.outcomes["different"] or self.outcomes["fixed"]:
            return "different"
        if self.done < self.total or self.reasons.keys() - {Skip.ALREADY_READ}:
            return "incomplete"
        return "same" if self.done else "empty"

    def summary(self) -> str:
        """Describe the totals in one line."""
        if not self.done:
            return "No executions to replay"
        differ = "differs" if self.outcomes["different"] == 1 else "differ"
        if self.fields:
            names = (f"`{name}`" for name, _ in self.fields.most_common(_NAMED_FIELDS_MAX))
            differ += f" in {', '.join(names)}"
            differ += " and more" if len(self.fields) > _NAMED_FIELDS_MAX else ""
        phrases = {
            "same": "the same",
            "different": differ,
            "failing": "would now fail",
            "fixed": "would no longer fail",
            "skipped": "could not be replayed",
        }
        parts = (
            f"{count:,} {text}" for name, text in phrases.items() if (count := self.outcomes[name])
        )
        return f"{self.done:,} execution{'s' * (self.done != 1)}: {', '.join(parts)}"
