"""Serialize the progress of a pure step on batches (its frame) for a checkpoint, and restore it."""

from collections.abc import Callable, Mapping
from typing import Any

from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import StepNode
from molecule.engine.protocol import failures
from molecule.engine.state.frames import Running, Sequence


def encode(frame: Running, documents: Callable[[DocumentList], list[Any]]) -> dict[str, Any]:
    """Encode the frame as JSON data. A call that is running is made again after a restore."""
    return {
        "batched": frame.next,
        "outputs": documents(frame.outputs),
        "routed": [[name, documents(listed)] for name, listed in frame.routed.items()],
        "bypassed": frame.bypassed,
        "produced": frame.produced,
        "failure": frame.failure.to_dict() if frame.failure else None,
        "failed": frame.failed.to_dict() if frame.failed else None,
        "started": frame.started_at_ms,
        "spent": frame.duration_us,
    }


def restore(
    sequence: Sequence,
    node: StepNode,
    tree: Mapping[str, Any],
    documents: Callable[[list[Any]], DocumentList],
) -> Running:
    """Rebuild the frame from its JSON data in a checkpoint."""
    return Running(
        sequence,
        node,
        in_batches=True,
        next=tree["batched"],
        outputs=documents(tree["outputs"]),
        routed={name: documents(listed) for name, listed in tree["routed"]},
        bypassed=tree["bypassed"],
        produced=tree["produced"],
        failure=failures.from_dict(tree["failure"]) if tree["failure"] else None,
        failed=failures.from_dict(tree["failed"]) if tree["failed"] else None,
        started_at_ms=tree["started"],
        duration_us=tree["spent"],
    )
