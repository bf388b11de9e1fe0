"""Convert a paused frame to and from its part of the position tree.

Invariant: timestamps are in cluster time, so they mean the same to every owner.
"""

from collections.abc import Callable, Mapping
from typing import Any

from molecule.definition.definition import StepNode
from molecule.engine import failures, questions
from molecule.engine.documents import DocumentList
from molecule.engine.frames import Paused, Sequence
from molecule.engine.instructions import Awaited
from molecule.engine.pending import Pending


def encode(frame: Paused, documents: Callable[[DocumentList], list[Any]]) -> dict[str, Any]:
    """Return the tree of a paused frame; `documents` encodes a list."""
    return {
        "pending": {
            str(place): {
                "due": one.due_ms,
                "signal": one.awaited.name if one.awaited else "",
                "correlation": one.awaited.correlation if one.awaited else "",
                "fails": one.fails,
                **({"question": questions.encode(one.question)} if one.question else {}),
            }
            for place, one in frame.pending.items()
        },
        "going": {str(place): documents(found) for place, found in frame.going.items()},
        "started": frame.started_at_ms,
        "failure": frame.failed.bound() if frame.failed else None,
        "detail": frame.detail,
    }


def restore(
    sequence: Sequence,
    node: StepNode,
    tree: Mapping[str, Any],
    documents: Callable[[list[Any]], DocumentList],
) -> Paused:
    """Rebuild a paused frame from its tree; `documents` decodes a list."""
    frame = Paused(sequence, node, started_at_ms=tree["started"])
    frame.detail = tree.get("detail", "")
    frame.failed = failures.of_bound(tree["failure"]) if tree["failure"] else None
    for place, one in tree["pending"].items():
        awaited = Awaited(one["signal"], one["correlation"]) if one["signal"] else None
        question = questions.restore(one["question"]) if "question" in one else None
        frame.pending[int(place)] = Pending(one["due"], awaited, one["fails"], question)
    frame.going = {int(place): documents(part) for place, part in tree["going"].items()}
    return frame
