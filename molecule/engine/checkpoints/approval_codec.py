"""Encode approval questions in positions, and list the approvals that a position waits for.

This is separate from `operations/approvals.py` because the node process reads positions but runs no
steps.
"""

from collections.abc import Mapping
from dataclasses import asdict, dataclass
from typing import Any

import orjson

from molecule.component.approval_pause import Question
from molecule.model.naming import approval_ids


@dataclass(frozen=True, slots=True)
class OpenApproval:
    """An open approval, as recorded in a committed position."""

    step: str
    question: Question
    since_ms: int
    until_ms: int
    """The cluster time at which the approval times out; 0 for never."""


def encode(question: Question) -> dict[str, Any]:
    """Encode an approval question as JSON data for a checkpoint."""
    fields = asdict(question)
    stored = {name: fields[name] for name in ("choices", "show", "on_timeout")}
    optional = ("notify", "approvers", "excluded", "record", "text", "notify_values", "sent")
    return stored | {name: fields[name] for name in optional if fields[name]}


def restore(tree: Mapping[str, Any]) -> Question:
    """Rebuild an approval question from its JSON data in a checkpoint."""
    return Question(
        choices=tuple(tree["choices"]),
        show=tree["show"],
        on_timeout=tree["on_timeout"],
        notify=tree.get("notify", ""),
        approvers=tuple(tree.get("approvers", ())),
        excluded=tuple(tree.get("excluded", ())),
        record=tree.get("record", ""),
        text=tree.get("text", ""),
        notify_values=tuple(tree.get("notify_values", ())),
        sent=tree.get("sent", ""),
    )


def open_approvals(position: bytes) -> dict[str, OpenApproval]:
    """Return the approvals that a position waits for, by correlation id."""
    by_correlation: dict[str, OpenApproval] = {}
    waiting: list[Any] = [orjson.loads(position)]
    while waiting:
        item = waiting.pop()
        if isinstance(item, list):
            waiting.extend(item)
        elif isinstance(item, dict) and "inline" not in item:
            if "pending" in item:
                by_correlation.update(_approvals_in_frame(item))
            else:
                waiting.extend(item.values())
    return by_correlation


def _approvals_in_frame(tree: Mapping[str, Any]) -> dict[str, OpenApproval]:
    return {
        entry["correlation"]: OpenApproval(
            approval_ids.step_for_signal(entry["signal"]),
            restore(entry["question"]),
            since_ms=tree["started"],
            until_ms=entry["due"],
        )
        for entry in tree["pending"].values()
        if "question" in entry
    }
