"""Serialize the progress of an operation step (its frame) for a checkpoint, and restore it.

Invariant: the request of an in-flight `once` effect is stored in the checkpoint, so that a repeat
sends the same request. So are the later requests of its group, and the request for the next page of
a result. Other requests are computed again.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from molecule.component.contract import Request
from molecule.data.lists.document_lists import Block, DocumentList, block_of
from molecule.definition.process.model import StepNode
from molecule.engine.protocol import failures
from molecule.engine.protocol.outage_waits import LoginPause, OutageWait, UnclearSends
from molecule.engine.state.frames import Batching, Effects, Joint, Pages, Sequence
from molecule.model.codec import payload, type_tags
from molecule.model.document import is_batch
from molecule.model.effect import Effect
from molecule.model.naming.ids import EffectKey
from molecule.model.runtime.execution_states import WaitReason
from molecule.model.types.field_types import nest, unnest
from molecule.model.types.typed_values import may_hold_types


def encode(
    frame: Effects,
    documents: Callable[[DocumentList], list[Any]],
    block: Callable[[Block], dict[str, Any]],
    *,
    shares_input: bool,
) -> dict[str, Any]:
    """Encode an operation's frame as JSON data for a checkpoint.

    The callbacks `documents` and `block` encode a document list and a block of bytes. With
    `shares_input`, outputs that equal their inputs are not stored a second time.
    """
    unchanged = min(frame.unchanged, frame.outputs.unencoded) if shares_input else 0
    tree: dict[str, Any] = {
        "next": frame.next,
        "outputs": list(map(block, frame.outputs.blocks(unchanged))),
        "tries": frame.tries,
        "retries": frame.retries,
        "started": frame.started_at_ms,
        "spent": frame.duration_us,
        "executions": frame.started,
    }
    if unchanged:
        tree["unchanged"] = unchanged
    if frame.failed is not None:
        # Only the timeline reads this failure, and a response would enlarge every checkpoint.
        tree["failed"] = replace(frame.failed, response="").to_dict()
    if (outage := frame.outage) is not None:
        tree["outage"] = [outage.since_ms, outage.probes, *outage.login_pause]
        if outage.doubts_login:
            tree["doubts_login"] = True
    if frame.unclear_sends is not None:
        tree["unclear_sends"] = list(frame.unclear_sends)
    if frame.pages is not None:
        tree["pages"] = {
            "count": frame.pages.count,
            "items": documents(frame.pages.items),
            "next": block(block_of(encode_request(frame.pages.next_request))),
        }
    if frame.batching is not None:
        tree["batching"] = frame.removed
    elif frame.removed:
        tree["removed"] = frame.removed
    if (joint := frame.joint) is not None:
        tree["joint"] = joint.value if isinstance(joint, Joint) else joint.to_dict()
    if frame.record_waits:
        tree["record_waits"] = frame.record_waits
    if frame.is_guarded:
        tree["guarded"] = True
    if frame.may_be_done:
        tree["unsure"] = True
    if frame.verify_tries:
        tree["verify_tries"] = [[step, tries] for step, tries in frame.verify_tries.items()]
    if frame.due_ms:
        tree["due"] = frame.due_ms
        tree["held_by"] = frame.held_by.value
        tree["held_at"] = frame.held_at
    if frame.needs_intent and frame.request is not None and frame.key:
        tree["key"] = frame.key
        tree["request"] = block(request_block(frame))
        if frame.request is not None and frame.request.types:
            tree["types"] = nest(frame.request.types)
        tree |= _tags_of(frame.request)
        if frame.batching is not None:
            tree |= _encode_batch(frame.batching, documents)
        if frame.is_known_not_done and frame.known_after_restore_ms:
            tree["known_after"] = frame.known_after_restore_ms
        if frame.is_known_not_done:
            tree["known"] = True
    if frame.intended:
        tree["intended"] = [
            {"key": key, "request": block(encoded), "types": nest(later.types), **_tags_of(later)}
            for key, (later, encoded) in frame.intended.items()
        ]
    return tree


def _encode_batch(
    state: Batching, documents: Callable[[DocumentList], list[Any]]
) -> dict[str, Any]:
    tree: dict[str, Any] = {"span": state.span} if state.span > 1 else {}
    if state.refused:
        tree["refused"] = [[at, one.to_dict()] for at, one in state.refused.items()]
    if state.saved:
        tree["saved"] = documents(state.saved)
    return tree


def restore(
    sequence: Sequence,
    node: StepNode,
    tree: Mapping[str, Any],
    *,
    documents: Callable[[list[Any]], DocumentList],
    request: Callable[[Mapping[str, Any]], Request],
) -> Effects:
    """Rebuild an operation's frame from its JSON data in a checkpoint.

    The callbacks `documents` and `request` decode a document list and a request.
    """
    frame = Effects(sequence, node, tree["next"], documents(tree["outputs"]))
    if tree.get("guarded"):
        frame.node, frame.is_guarded = replace(node, effect=Effect.ONCE), True
    frame.unchanged = tree.get("unchanged", 0)
    frame.outputs.extend(sequence.documents.items[frame.next - frame.unchanged : frame.next])
    frame.tries, frame.retries = tree["tries"], tree["retries"]
    frame.started_at_ms, frame.duration_us = tree["started"], tree["spent"]
    frame.failed = failures.from_dict(tree["failed"]) if "failed" in tree else None
    frame.may_be_done = tree.get("unsure", False)
    frame.verify_tries = dict(tree.get("verify_tries", ()))
    frame.record_waits = tree.get("record_waits", 0)
    if "outage" in tree:
        since_ms, probes, *login_pause = tree["outage"]
        frame.outage = OutageWait(
            since_ms, probes, LoginPause(*login_pause), "doubts_login" in tree
        )
    if "unclear_sends" in tree:
        frame.unclear_sends = UnclearSends(*tree["unclear_sends"])
    frame.due_ms = tree.get("due", 0)
    frame.started = tree["executions"]
    frame.held_at = tree.get("held_at", "")
    frame.held_by = WaitReason(tree.get("held_by", WaitReason.RETRY))
    if pages := tree.get("pages"):
        frame.pages = Pages(request(pages["next"]), pages["count"], documents(pages["items"]))
    frame.removed = tree.get("batching", tree.get("removed", 0))
    if joint := tree.get("joint"):
        frame.joint = Joint(joint) if isinstance(joint, str) else failures.from_dict(joint)
    if "batching" in tree:
        has_intent = "request" in tree and is_batch(sequence.documents[frame.next])
        refused = {at: failures.from_dict(one) for at, one in tree.get("refused", ())}
        frame.batching = Batching(span=tree.get("span", int(has_intent)), refused=refused)
        frame.batching.saved = documents(tree["saved"]) if "saved" in tree else None
    if "request" in tree:
        frame.key = EffectKey(tree["key"])
        frame.request = _with_types(request(tree["request"]), tree)
        frame.is_known_not_done = tree.get("known", False)
        frame.known_after_restore_ms = tree.get("known_after", 0)
    for one in tree.get("intended", ()):
        later = _with_types(request(one["request"]), one)
        frame.intended[EffectKey(one["key"])] = later, block_of(encode_request(later))
    return frame


def _tags_of(request: Request) -> dict[str, str]:
    """Return the field for a body's tags, which must not change the digest of its block."""
    tags = may_hold_types(request.body) and type_tags.extract(request.body)
    return {payload.TAGS: tags} if tags else {}


def _with_types(request: Request, tree: Mapping[str, Any]) -> Request:
    body = type_tags.restore(request.body, tree.get(payload.TAGS, ""))
    return Request(request.target, body, types=unnest(tree.get("types", "")))


def request_block(frame: Effects) -> Block:
    """Return the current request as a block, which its intent and its checkpoints share."""
    if frame.encoded is None or frame.encoded[0] is not frame.request:
        frame.encoded = frame.request, block_of(encode_request(frame.request))
    return frame.encoded[1]


def encode_request(request: Request | None) -> bytes:
    """Encode a request for its intent and its checkpoints, from which it can be sent again."""
    if request is None:
        return b""
    return payload.encode_value({"body": request.body, "target": request.target}, in_order=True)
