"""Compute the key of the record that a request is for, and report what became of its effect."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from molecule.component.contract import NormalizesRequests, Reply, Request
from molecule.component.keys import key_lists
from molecule.definition.process.model import OncePer, StepNode
from molecule.engine.flow import record_marks, step_contexts, step_outcomes
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.engine.recovery import refused_items
from molecule.engine.state.frames import Effects
from molecule.engine.state.run_state import Run
from molecule.expression.expression import data_error
from molecule.model.codec import payload
from molecule.model.document import Document, Stored
from molecule.model.encoding.key_sets import digest
from molecule.model.errors import StepError
from molecule.model.records import compared_requests
from molecule.model.records.record_keys import (
    NOT_KEPT,
    RESULT_BYTES_MAX,
    Ending,
    RecordKey,
    RecordOutcome,
)
from molecule.model.types.field_types import FieldTypes

_SHARE_OF_ENTRY: Final = 4
"""The results of one commit may fill the maximum size of a log entry divided by this number."""


def key_of(run: Run, frame: Effects, document: Document) -> RecordKey | Failure | None:
    """Return the key of a document at an operation, or None if it has none."""
    node = frame.node
    if node.once_per is None:
        key = record_marks.inherited_key(run, node, document)
        item = key and refused_items.digest_of(node, document)
        return key._replace(digest=item) if key and item else key
    if item := refused_items.digest_of(node, document):
        return RecordKey(item, node.once_per.keep_ms)
    try:
        value = node.once_per.key.value(
            document, step_contexts.names(run, frame.sequence, document)
        )
        is_per_item = isinstance(value, list) and len(value) > node.once_per.length
        if is_per_item and node.capabilities.reports_items:
            raise data_error(
                "once_per: has a value for each item, but a bulk request has one key; use the "
                "batch's id, or put a `dedup` step before `combine` to send each item once"
            )
        return declared_key(node.once_per, value)
    except StepError as error:
        return failures.from_error(error).at(node.path)


def declared_key(declared: OncePer, value: Any) -> RecordKey:
    """Return the key for a value of `once_per`. Raises `StepError`."""
    texts = key_lists.parts(declared.key, value, declared.length)
    return RecordKey(declared_digest(declared.name, texts), declared.keep_ms)


def declared_digest(name: str, fields: Iterable[str]) -> bytes:
    """Return the digest of a `once_per` key, given the text of each of its fields."""
    text = "".join(f"{len(part)}:{part}" for part in (name, *fields))
    return digest(text.encode(errors="surrogatepass"))


def _with_request(key: RecordKey, body: Any, wrap: Callable[[Any], Any]) -> RecordKey:
    """Add the digest of the request that `wrap` makes of a body, in which 2.0 counts as 2."""
    encoded = payload.encode_value(wrap(body))
    own = digest(encoded)[:8]
    if not compared_requests.may_have_whole_floats(body, encoded):
        return key._replace(request=own)
    by_value = digest(payload.encode_value(wrap(compared_requests.with_integers(body))))[:8]
    return key._replace(request=by_value, equal_request=b"" if own == by_value else own)


def for_cluster_request(key: RecordKey, request: Request) -> RecordKey:
    """Return the key with the digest of a request that the cluster applies itself."""
    return _with_request(key, compared_requests.of_cluster(request.body), lambda body: body)


def for_intent(node: StepNode, key: RecordKey, request: Request) -> RecordKey:
    """Return the key with its request's digest, unless the step does not compare requests."""
    if node.once_per is not None and node.once_per.if_differs == "ignore":
        return key
    # Under an inherited key, an equal digest would suppress the message about a later change.
    is_inherited_message = node.once_per is None and node.capabilities.notifies_people
    if not is_inherited_message and isinstance(node.component, NormalizesRequests):
        normalized = node.component.normalize_request(request)
        body = compared_requests.of_target(normalized.body)
        return _with_request(key, body, lambda body: [normalized.target, body])
    body = compared_requests.of_target(request.body)
    return _with_request(key, body, lambda body: {"target": request.target, "body": body})


def restore(run: Run, frame: Effects) -> None:
    """Compute the key of a request that a checkpoint has stored."""
    key = key_of(run, frame, frame.sequence.documents[frame.next])
    frame.record = key if isinstance(key, RecordKey) else None


def report(run: Run, frame: Effects, how: Ending, result: bytes = b"") -> None:
    """Queue the ending of the current request's effect, if it has a key."""
    if (key := frame.record) is not None:
        run.report_record(RecordOutcome(key.digest, key.step, how, result))


def on_items_refused(run: Run, frame: Effects, reply: Reply) -> Document:
    """Return the document from which the dead letters of a reply's refused items derive."""
    if frame.record is not None:
        run.held.keeps_letters = True  # The key keeps a later run from sending these items.
    return refused_items.parent(frame, reply)


def on_done(run: Run, frame: Effects, reply: Reply, values: tuple[Any, ...]) -> None:
    """Report an effect with its result, which later documents with the same key will get."""
    if refused_items.is_refused_again(frame, reply):
        report(run, frame, Ending.REFUSED)
        return
    result = _stored_result(run, frame, values, reply.types)
    # The refused items of an abandoned path have no dead letters that could deliver them.
    is_partial = (reply.failed_records and frame.sequence.dropped) or reply.next_request is not None
    report(run, frame, Ending.PARTIAL if is_partial else Ending.DONE, result)


def on_verified(run: Run, frame: Effects, reply: Reply) -> None:
    """Report an effect with the result that `verify` has supplied."""
    if frame.record is not None:
        report(run, frame, Ending.DONE, _stored_result(run, frame, reply.values, reply.types))


def _stored_result(run: Run, frame: Effects, values: tuple[Any, ...], types: FieldTypes) -> bytes:
    is_kept = _keeps_result(run, frame, values)
    result = encode_result(values, types, run.quoted) if is_kept else NOT_KEPT
    room_bytes = run.limits.entry_bytes_max // _SHARE_OF_ENTRY - run.unsent.result_bytes
    if len(result) > min(RESULT_BYTES_MAX, room_bytes):
        result = NOT_KEPT
    run.unsent.result_bytes += len(result)
    return result


def _keeps_result(run: Run, frame: Effects, values: tuple[Any, ...]) -> bool:
    node, document = frame.node, frame.sequence.documents[frame.next]
    inherited = run.process.definition.progress.inherited.get(node.path)
    if node.output.is_used and not (inherited and inherited.is_last):
        return True
    return step_outcomes.unused_result(run, node, document, values) is not None


def encode_result(values: tuple[Any, ...], types: FieldTypes, quoted: Mapping[str, str]) -> bytes:
    """Return a reply's values as a key stores them, with the secrets that they may quote."""
    if any(isinstance(value, Stored) for value in values):
        return NOT_KEPT
    # The execution that gets the result must redact the same secrets.
    facts = {"types": dict(types), "quoted": quoted} if types or quoted else {}
    return payload.encode_entry({"value": list(values), "properties": facts})


def decode_result(run: Run, result: str) -> Reply:
    """Return a stored result."""
    entry = payload.decode_entry(result.encode())
    run.quoted.update(entry["properties"].get("quoted", ()))
    return Reply(tuple(entry["value"]), types=entry["properties"].get("types", {}))
