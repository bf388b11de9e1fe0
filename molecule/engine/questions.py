"""Encode approval questions in positions, and list the approvals that a position waits for.

This is separate from `operations/approvals.py` because the node process reads positions but runs no
steps.
"""

from collections.abc import Mapping
from dataclasses import asdict, dataclass
from typing import Any

import orjson

from molecule.component.question import Question
from molecule.model import approvals


@dataclass(frozen=True, slots=True)
class Asked:
    """An open approval, as recorded in a committed position."""

    step: str
    question: Question
    since_ms: int
    until_ms: int
    """The cluster time at which the approval times out; 0 for never."""


def encode(question: Question) -> dict[str, Any]:
    """Return a question's part of the position tree."""
    told = asdict(question)
    kept = {name: told[name] for name in ("choices", "show", "on_timeout")}
    return {**kept, "notify": question.notify} if question.notify else kept


def restore(tree: Mapping[str, Any]) -> Question:
    """Rebuild a question from its part of the position tree."""
    return Question(
        choices=tuple(tree["choices"]),
        show=tree["show"],
        on_timeout=tree["on_timeout"],
        notify=tree.get("notify", ""),
    )


def asked(position: bytes) -> dict[str, Asked]:
    """Return the approvals that a position waits for, by correlation id."""
    found: dict[str, Asked] = {}
    waiting: list[Any] = [orjson.loads(position)]
    while waiting:
        item = waiting.pop()
        if isinstance(item, list):
            waiting.extend(item)
        elif isinstance(item, dict) and "inline" not in item:
            if "pending" in item:
                found.update(_of_paused(item))
            else:
                waiting.extend(item.values())
    return found


def _of_paused(tree: Mapping[str, Any]) -> dict[str, Asked]:
    return {
        one["correlation"]: Asked(
            approvals.step_of(one["signal"]),
            restore(one["question"]),
            since_ms=tree["started"],
            until_ms=one["due"],
        )
        for one in tree["pending"].values()
        if "question" in one
    }
