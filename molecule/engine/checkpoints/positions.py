"""Serialize an execution's frames as a position, from which another owner can resume.

A position is versioned JSON. Small document lists are inline, and larger ones are referenced by
digest. A running pure step is omitted, because it runs again from its input documents.

Invariant: restoring an encoded position yields frames that produce the same requests.
"""

from collections.abc import Collection, Mapping
from dataclasses import asdict, astuple, dataclass, replace
from itertools import islice
from typing import Any, Final

import orjson

from molecule.component.contract import Request
from molecule.data.lists.document_lists import Block, DocumentList
from molecule.engine.checkpoints import effect_codec, paused_codec, running_codec, stream_codec
from molecule.engine.checkpoints.frame_decoder import FrameDecoder
from molecule.engine.checkpoints.stream_codec import RecordRange
from molecule.engine.checkpoints.variable_codec import VariableDecoder, VariableEncoder
from molecule.engine.flow import quoted_secrets as stored_quotes
from molecule.engine.flow.failures import mapped_documents
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import OpenIntent
from molecule.engine.protocol.instructions import Blob
from molecule.engine.state.frames import (
    NO_DOCUMENT,
    Branches,
    Compensation,
    Effects,
    Foreach,
    Inner,
    Paths,
    Paused,
    Repeat,
    Running,
    Scope,
    Sequence,
    Streamed,
    Try,
    walk,
)
from molecule.engine.state.parents import Parents
from molecule.engine.state.run_state import Run
from molecule.engine.state.source_rows import SourceRows
from molecule.engine.state.written_files import WrittenFiles
from molecule.migrations.checkpoints import upgrade_frames
from molecule.model.codec import lossless_json
from molecule.model.document import Document, DocumentRef
from molecule.model.encoding import delayed_requests, load_progress, quoted_secrets
from molecule.model.encoding.delayed_requests import DelayedRequest
from molecule.model.encoding.load_progress import LoadProgress
from molecule.model.errors import DamagedData
from molecule.model.naming.ids import Digest, DocumentId, EffectKey
from molecule.model.records import tally
from molecule.model.runtime.execution_states import WaitReason
from molecule.model.runtime.failures.error_details import RECORD_NAME

VERSION: Final = 2
LOOP_BATCH_RULES: Final = 13
"""The first rules version whose nodes all read a position with a `loop_batch`."""


@dataclass(slots=True)
class EncodedPosition:
    """An encoded position, its blobs that are not yet stored, and references to all its blobs."""

    content: bytes
    blobs: tuple[Blob, ...]
    refers_to: tuple[DocumentRef, ...]


def encode(run: Run, stored: Collection[Digest] = ()) -> EncodedPosition:
    """Encode the execution's current position; `stored` lists blobs the cluster already has."""
    # Known limit: every checkpoint of a large file lists all its chunks.
    variables = VariableEncoder(run.variables) if run.variables is not None else None
    writer = _FrameEncoder(stored, variables, shares_input=run.load is not None)
    writer.has_unmapped_rows = bool(run.dead_letter_count or run.paused)
    roots = [
        writer.sequence(root)
        for place, root in enumerate(run.roots)
        if place == 0 or not root.dropped or _has_open_work(root)
    ]
    tree = {
        "version": VERSION,
        "roots": roots,
        "parents": writer.documents(run.parents.listed),
        "done": writer.documents(run.done),
        "undoable": run.undoable,
        "returned": writer.documents(run.returned),
        "documents_failed": run.documents_failed,
        "told_failed": run.reported_failed,
        # The cluster may forget resolved intents at a checkpoint, but steps that have not reached
        # them yet still need the resolution.
        "resolved": {
            key: {"step": intent.step, "resolution": intent.resolution}
            | ({"result": intent.result} if intent.result else {})
            for key, intent in run.open.items()
            if intent.resolution not in ("", "ask")
        },
        "notes": run.note_count,
        "dead_letters": run.dead_letter_count,
        "scopes": run.scopes,
        "failure": run.failure.to_dict() if run.failure else None,
        "ended": run.has_ended,
    }
    if tree["resolved"] and run.facts.restored_at_ms:
        tree["resolved_after"] = run.facts.restored_at_ms
    if run.ledger.mode:
        tree[tally.FIELD] = run.ledger.encode()
    if run.ledger.keyed:
        tree["keyed"] = list(map(list, run.ledger.keyed.items()))
    if run.unanswered is not None:
        tree["unanswered"] = True
    if run.may_repeat:
        tree["may_repeat"] = True
    if run.load is not None:
        tree[load_progress.FIELD] = run.load
    if run.held:
        tree["held"] = run.held.encode()
    if run.delivered:
        tree["delivered"] = [[step, writer.documents(rows)] for step, rows in run.delivered.items()]
    if reads := run.source_rows.items():
        tree["source_rows"] = [[path, one.encode(writer.documents)] for path, one in reads]
    if run.key_renewal is not None:
        tree["key_renewal"] = run.key_renewal
    if run.message_writes:
        tree["message_writes"] = run.message_writes.encode()
    if run.blamed_records:
        tree["blamed"] = [[step, count] for step, count in run.blamed_records.items()]
    if run.unknown_results:
        tree["unknown_results"] = [[name, step] for name, step in run.unknown_results.items()]
    if run.outage_limits:
        tree["outages"] = [[name, until] for name, until in run.outage_limits.items()]
    if run.caught_errors:
        tree["caught_errors"] = run.caught_errors
    if run.written.listed:
        tree["written"] = writer.documents(run.written.listed)
    if run.keeps_failure_share:
        tree["failure_share"] = run.failure_share.encode()
    if run.sorted_order:
        tree["sorted_order"] = writer.documents(run.sorted_order)
    if run.pinned_values:
        tree["environment_values"] = writer.documents(run.pinned_values)
    if variables is not None:
        tree["variables"] = variables.finish(writer.documents)
    if run.lost:
        tree["lost"] = sorted(run.lost)
    if run.failure and (record := (run.failure.details or {}).get(RECORD_NAME)):
        tree["failed_record"] = record
    if run.first_failure is not None:
        tree["first_failure"] = run.first_failure.to_dict()
    if delayed := _delayed_requests(run):
        tree[delayed_requests.FIELD] = list(map(asdict, delayed))
    if run.quoted:
        new_data = [lossless_json.dumps(tree), *(blob.content for blob in writer.blobs.values())]
        tree[quoted_secrets.FIELD] = stored_quotes.update(run, new_data)
    content = lossless_json.dumps(tree)
    return EncodedPosition(content, tuple(writer.blobs.values()), tuple(writer.names.values()))


def references(position: bytes) -> list[Digest]:
    """Return the digests of the blobs that `restore` needs."""
    digests: list[Digest] = []
    waiting: list[Any] = [_parse(position)]
    while waiting:
        item = waiting.pop()
        if isinstance(item, dict):
            if item.keys() == {"digest", "size"}:
                digests.append(Digest(item["digest"]))
            elif "inline" not in item:
                waiting.extend(item.values())
        elif isinstance(item, list):
            waiting.extend(item)
    return list(dict.fromkeys(digests))


def requests(position: bytes, blobs: Mapping[Digest, bytes]) -> dict[EffectKey, Request]:
    """Return the requests of in-flight or in-doubt `once` effects by key, for an operator.

    A large request is omitted unless `blobs` contains it.
    """
    by_key: dict[EffectKey, Request] = {}
    reader = FrameDecoder(blobs)
    waiting: list[Any] = list(_parse(position)["roots"])
    while waiting:
        item = waiting.pop()
        if isinstance(item, list):
            waiting.extend(item)
        elif isinstance(item, dict) and "inline" not in item:
            waiting.extend(item.values())
            if "request" in item and item["request"].get("digest", "") in (*blobs, ""):
                by_key[EffectKey(item["key"])] = reader.request(item["request"])
    return by_key


def records_to_reread(position: bytes, blobs: Mapping[Digest, bytes]) -> list[RecordRange]:
    """Return the ranges of streamed records that must be read again for `restore`."""
    return stream_codec.records_to_reread(_parse(position)["roots"], FrameDecoder(blobs).documents)


def restore(
    run: Run,
    position: bytes,
    blobs: Mapping[Digest, bytes],
    parts: Mapping[int, tuple[Document, ...]] | None = None,
) -> None:
    """Restore an execution's frames and counters from a checkpoint into a new `Run`."""
    tree = _parse(position)
    reader = FrameDecoder(blobs, run, parts or {})
    upgrade_frames(tree["roots"], lambda blocks: reader.documents(blocks).count)
    run.done, run.undoable = reader.documents(tree["done"]), tree["undoable"]
    run.parents = Parents(reader.documents(tree["parents"]))
    run.written = WrittenFiles(reader.documents(tree.get("written", [])))
    run.returned = reader.documents(tree["returned"])
    run.documents_failed = tree["documents_failed"]
    if load_progress.FIELD in tree:
        run.load = LoadProgress(**tree[load_progress.FIELD])
    run.ledger.restore(tree.get(tally.FIELD))
    run.ledger.keyed = dict(tree.get("keyed", ()))
    run.held.add(tree.get("held"))
    run.delivered = {step: reader.documents(rows) for step, rows in tree.get("delivered", ())}
    for path, rows in tree.get("source_rows", ()) if run.facts.checks_rows else ():
        source = SourceRows.restore(rows, reader.documents, run.facts.submitted_at_ms)
        run.source_rows[path] = source
    run.key_renewal = tree.get("key_renewal")
    if "message_writes" in tree:
        run.message_writes.restore(tree["message_writes"])
    run.blamed_records = dict(tree.get("blamed", ()))
    run.unknown_results = dict(tree.get("unknown_results", ()))
    run.outage_limits = dict(tree.get("outages", ()))
    run.caught_errors = tree.get("caught_errors", 0)
    if "failure_share" in tree:
        run.failure_share.add(tree["failure_share"])
    stored_quotes.add(run, tree)
    run.sorted_order = reader.documents(tree.get("sorted_order", []))
    run.pinned_values = reader.documents(tree.get("environment_values", []))
    run.reported_failed = tree["told_failed"]
    _restore_resolutions(run, tree)
    run.note_count = tree["notes"]
    run.dead_letter_count = tree["dead_letters"]
    run.scopes = tree["scopes"]
    run.failure = failures.from_dict(tree["failure"]) if tree["failure"] else None
    if run.failure and "failed_record" in tree:
        run.failure = replace(run.failure, details={RECORD_NAME: tree["failed_record"]})
    if "first_failure" in tree:
        run.first_failure = failures.from_dict(tree["first_failure"])
    run.has_ended = tree["ended"]
    if "unanswered" not in tree:
        run.unanswered = None
    run.may_repeat |= tree.get("may_repeat", False)
    run.lost = {DocumentId(name) for name in tree.get("lost", ())}
    steps = run.steps
    if run.variables is not None and "variables" in tree:
        lists = list(map(reader.documents, tree["variables"]["lists"]))
        reader.variables = VariableDecoder(run.variables, lists)
        reader.variables.restore_current(tree["variables"])
        steps = run.variables.storage_steps or steps
    run.roots = [reader.sequence(root, steps, None) for root in tree["roots"]]


def _restore_resolutions(run: Run, tree: Mapping[str, Any]) -> None:
    """Restore the resolutions that no step has reached, except a `not_done` that is outdated."""
    is_outdated = run.facts.may_have_sent_since(tree.get("resolved_after", 0))
    for key, entry in tree["resolved"].items():
        if not (is_outdated and entry["resolution"] == "not_done"):
            result = entry.get("result", "")
            intent = OpenIntent(EffectKey(key), entry["step"], entry["resolution"], result)
            run.open.setdefault(intent.effect_key, intent)


def _delayed_requests(run: Run) -> list[DelayedRequest]:
    """Return the first requests that wait for a retry delay, a connection gate or `verify`."""
    frames = [frame for frame in run.paused if isinstance(frame, Effects)]
    frames += [frame for frame in run.doubts if frame.unclear_sends and frame.node.verify]
    return [_delayed_request(run, frame) for frame in islice(frames, delayed_requests.LISTED_MAX)]


def _delayed_request(run: Run, frame: Effects) -> DelayedRequest:
    failures_seen = frame.tries + (frame.unclear_sends.sends if frame.unclear_sends else 0)
    failed = frame.failed if failures_seen else None
    return DelayedRequest(
        frame.node.path,
        frame.node.narrowed_to(frame.request).connection or "",
        failures_seen,
        failed.code if failed else "",
        failed.message[: run.limits.timeline_text_length_max] if failed else "",
        frame.due_ms if frame.held_by is WaitReason.RETRY else 0,
    )


def _has_open_work(root: Sequence) -> bool:
    """Return True if a stopped branch must still be written to the checkpoint.

    That is the case while it has an unfinished effect, child execution or compensation.
    """
    return any(_is_open(part.inner) for part in walk(root))


def _is_open(inner: Inner | None) -> bool:
    if isinstance(inner, Paused):
        return inner.is_part
    return isinstance(inner, Compensation) or (isinstance(inner, Effects) and bool(inner.key))


def _parse(position: bytes) -> dict[str, Any]:
    try:
        tree = lossless_json.loads_stored(position)
        version = tree["version"]
    except (orjson.JSONDecodeError, KeyError, TypeError) as error:
        raise DamagedData(f"the checkpoint position cannot be parsed: {error}") from None
    if version != VERSION:
        raise DamagedData(
            f"the checkpoint position has version {version}, but this release supports {VERSION}"
        )
    checked: dict[str, Any] = tree
    return checked


class _FrameEncoder:
    """Encodes frames as the JSON data of one checkpoint, and collects the blobs it refers to."""

    def __init__(
        self, stored: Collection[Digest], variables: VariableEncoder | None, *, shares_input: bool
    ) -> None:
        self._shares_input, self.has_unmapped_rows = shares_input, False
        self._stored, self._variables = stored, variables
        self.blobs: dict[Digest, Blob] = {}
        self.names: dict[Digest, DocumentRef] = {}

    def documents(self, listed: DocumentList) -> list[Any]:
        return list(map(self._block, listed.blocks())) if listed.items else []

    def sequence(self, sequence: Sequence, *, is_unread: bool = False) -> dict[str, Any]:
        tree: dict[str, Any] = {
            "index": sequence.index,
            "documents": [] if is_unread else self.documents(sequence.documents),
        }
        if sequence.first != (sequence.documents[0].id if sequence.documents else NO_DOCUMENT):
            tree["first"] = sequence.first
        if sequence.unmatched_depth is not None:
            tree["unmatched"] = sequence.unmatched_depth
        if sequence.left and not sequence.restarts_step:
            tree["left"] = sequence.left
        if sequence.is_incomplete:
            tree["lacks"] = True
        if sequence.incomplete_steps:
            tree["incomplete_steps"] = sorted(sequence.incomplete_steps)
        if sequence.records:
            tree["records"] = self._named(sequence.records)
        if self.has_unmapped_rows and (unmapped := mapped_documents.to_checkpoint(sequence)):
            tree["unmapped"] = self._named(unmapped)
        if sequence.read_at_ms:
            tree["read_at"] = list(map(list, sequence.read_at_ms.items()))
        if sequence.error is not None:
            tree["error"] = sequence.error.to_dict()
        if sequence.dropped:
            tree["dropped"] = True
        if self._variables is not None and (state := self._variables.of_step(sequence)):
            tree["variables"] = state
        if sequence.inner is not None and not sequence.restarts_step:
            tree["inner"] = self._inner(sequence, sequence.inner)
        return tree

    def _inner(self, sequence: Sequence, inner: Inner) -> dict[str, Any]:
        match inner:
            case Effects():
                return effect_codec.encode(
                    inner, self.documents, self._block, shares_input=self._shares_input
                )
            case Running():
                return running_codec.encode(inner, self.documents)
            case Paused():
                return paused_codec.encode(inner, self.documents)
            case Paths():
                child = inner.inner
                return self._block_of(inner) | {
                    "waiting": self._named(inner.waiting),
                    "path": child.name if child else "",
                    "child": self.sequence(child) if child else None,
                }
            case Foreach():
                return self._block_of(inner) | {
                    **self._inputs(sequence, inner.inputs),
                    "size": inner.size,
                    "next": inner.next,
                    "done": inner.done,
                    "early": {str(n): self.documents(part) for n, part in inner.early.items()},
                    "active": {str(n): self.sequence(part) for n, part in inner.active.items()},
                }
            case Try():
                failed = {"caught": inner.caught, "uncaught": inner.uncaught}
                failed |= {"retried": inner.retried, "unrepeatable": inner.unrepeatable}
                return self._block_of(inner) | {
                    **({"attempt": inner.attempt} if inner.attempt else {}),
                    **({"fails_siblings": True} if inner.fails_siblings else {}),
                    **self._inputs(sequence, inner.inputs),
                    **{name: self.documents(part) for name, part in failed.items() if part},
                    "stage": inner.stage,
                    "returned": self.documents(inner.returned),
                    "done": self.documents(inner.done),
                    "failure": inner.failure.to_dict() if inner.failure else None,
                    "child": self.sequence(inner.inner) if inner.inner else None,
                }
            case Streamed():
                return self._block_of(inner) | self._streamed(inner)
            case Compensation():
                return {
                    "undoing": self.documents(inner.entries),
                    "left": inner.left,
                    "child": self.sequence(inner.inner) if inner.inner else None,
                }
            case Repeat():
                child = inner.inner
                return self._block_of(inner) | {
                    **self._inputs(sequence, inner.inputs),
                    "round": inner.round,
                    "parents": self.documents(inner.parents.listed),
                    "path": child.name if child else "",
                    "child": self.sequence(child) if child else None,
                }
            case Branches():
                return self._block_of(inner) | self._branches(sequence, inner)

    def _streamed(self, block: Streamed) -> dict[str, Any]:
        child, is_unread = block.inner, block.batch_start is not None
        return {
            **stream_codec.encode(block),
            "parents": self.documents(block.parents.listed),
            "child": self.sequence(child, is_unread=is_unread) if child else None,
        }

    def _block_of(self, block: Scope) -> dict[str, Any]:
        tree: dict[str, Any] = {"scope": block.scope, "handed": self.documents(block.outputs)}
        if block.failing is not None:
            tree["failing"] = block.failing.to_dict()
        if block.detached:
            tree["apart"] = sorted(block.detached)
        if block.lost.chunks is not None and block.inputs.has_batches:
            tree["lost"], tree["lost_chunks"] = block.lost.tail, self.documents(block.lost.chunks)
        elif block.lost:
            tree["lost"] = sorted(block.lost.ids)
        if block.is_copy:
            tree["copy"] = True
        if isinstance(block, Foreach) and block.is_spread:
            tree["spread"] = True
        if isinstance(block, Foreach) and (batch := block.batch):
            counts = batch.counts and list(map(list, batch.counts.items()))
            tree["loop_batch"] = [batch.count, counts, list(map(astuple, batch.notes))]
        if not isinstance(block, Paths):
            tree["started"] = block.started_at_ms
        return tree

    def _named(self, lists: Mapping[str, DocumentList]) -> list[list[Any]]:
        # Use pairs, because a user-chosen name used as a key could be mistaken for a format key.
        return [[name, self.documents(part)] for name, part in lists.items()]

    def _branches(self, sequence: Sequence, block: Branches) -> dict[str, Any]:
        split = {name: parents.listed for name, parents in block.parents.items() if parents.listed}
        return {
            **self._inputs(sequence, block.inputs),
            "waiting": block.waiting,
            "parents": self._named(split),
            "ended": self._named(block.ended),
            "failed": [[name, each.to_dict()] for name, each in block.failed.items()],
            "active": [[name, self.sequence(part)] for name, part in block.active.items()],
        }

    def _inputs(self, sequence: Sequence, inputs: DocumentList) -> dict[str, Any]:
        if inputs.count == sequence.documents.count:
            return {}
        return {"inputs": self.documents(inputs)}

    def _block(self, block: Block) -> dict[str, Any]:
        for part in block.holds:
            self.names[part.digest] = part
        if block.reference is None:
            return {"inline": orjson.Fragment(block.content)}
        digest = block.reference.digest
        if digest not in self._stored:
            self.blobs[digest] = Blob(digest, block.content)
        block.release_content()
        self.names[digest] = block.reference
        return {"digest": digest, "size": block.reference.size_bytes}
