"""Serialize the state of a waiting step (its frame) for a checkpoint, and restore it.

Invariant: timestamps are in cluster time, so they mean the same to every owner.
"""

from collections.abc import Callable, Mapping
from typing import Any

from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import StepNode
from molecule.engine.checkpoints import approval_codec
from molecule.engine.protocol import failures
from molecule.engine.protocol.instructions import Awaited
from molecule.engine.state.frames import Paused, Sequence
from molecule.engine.state.pending_document import Pending


def encode(frame: Paused, documents: Callable[[DocumentList], list[Any]]) -> dict[str, Any]:
    """Encode a waiting step's frame as JSON data for a checkpoint.

    The callback `documents` encodes a document list.
    """
    return {
        "pending": {
            str(place): {
                "due": pending.due_ms,
                "signal": pending.awaited.name if pending.awaited else "",
                "correlation": pending.awaited.correlation if pending.awaited else "",
                "fails": pending.fails,
                **(
                    {"question": approval_codec.encode(pending.question)}
                    if pending.question
                    else {}
                ),
            }
            for place, pending in frame.pending.items()
        },
        "going": {str(place): documents(outputs) for place, outputs in frame.outputs.items()},
        "started": frame.started_at_ms,
        "failure": frame.failed.to_dict() if frame.failed else None,
        "detail": frame.detail,
    }


def restore(
    sequence: Sequence,
    node: StepNode,
    tree: Mapping[str, Any],
    documents: Callable[[list[Any]], DocumentList],
) -> Paused:
    """Rebuild a waiting step's frame from its JSON data in a checkpoint.

    The callback `documents` decodes a document list.
    """
    frame = Paused(sequence, node, started_at_ms=tree["started"])
    frame.detail = tree.get("detail", "")
    frame.failed = failures.from_dict(tree["failure"]) if tree["failure"] else None
    for place, entry in tree["pending"].items():
        awaited = Awaited(entry["signal"], entry["correlation"]) if entry["signal"] else None
        question = approval_codec.restore(entry["question"]) if "question" in entry else None
        frame.pending[int(place)] = Pending(entry["due"], awaited, entry["fails"], question)
    frame.outputs = {int(place): documents(part) for place, part in tree["going"].items()}
    return frame
