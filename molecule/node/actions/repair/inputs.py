"""Build the input of a repair from stored documents and an operator's corrections.

An edited input gets new document ids, and with them new effect keys, so that no target mistakes an
edited request for a duplicate. A corrected dead letter keeps its id.
"""

import hashlib
import re
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.data.rows.long_results import SUMMARY_MEDIA_TYPE
from molecule.model.codec import lossless_json, payload
from molecule.model.document import Stored
from molecule.model.effect import RENEWAL_PROPERTY, REWRITE_MARK
from molecule.model.encoding import unmapped_rows
from molecule.model.encoding.rejected_row_cells import CELLS_PROPERTY
from molecule.model.errors import InvalidInput, WrongState
from molecule.model.naming.ids import DocumentId
from molecule.node.actions.repair.sources import letter_id, letter_of
from molecule.storage.row_types import DeadLetterRow

_EDIT_MARK: Final = re.compile(r"~\d+~\d+$")


def of_dead_letter(row: DeadLetterRow, stored: bytes, options: Mapping[str, Any]) -> bytes:
    """Return the failed document, with the value of the option `document` if there is one."""
    if letter_of(row).is_unsubmitted:
        stored = _as_trigger_input(letter_id(row), row, stored)
    if "document" not in options:
        return stored
    (document,) = payload.decode_documents(stored)
    value = payload.decode_value(lossless_json.dumps(options["document"]))
    return payload.encode_documents([unmapped_rows.detached(document).with_value(value)])


def row_place(content: bytes) -> str | None:
    """Return the place of the row that is stored with a dead letter's document, if one is."""
    if unmapped_rows.VALUE_PROPERTY.encode() not in content:
        return None
    document, *others = payload.decode_documents(content)
    return None if others else unmapped_rows.place_of(document)


def _as_trigger_input(name: str, row: DeadLetterRow, content: bytes) -> bytes:
    """Return a line of a watched file as the trigger would have submitted it."""
    documents = payload.decode_documents(content) if content else ()
    facts = documents[0].properties.get(TRIGGER_PROPERTY, {}) if documents else {}
    if "line" not in facts:
        raise WrongState(
            f"dead letter {name} never reached a process, so it cannot be redriven "
            f"({row.error}). Fix the record at its source or the trigger's settings, deliver "
            "the file or message again, then discard the dead letter",
            must_be_delivered=True,
        )
    own = documents[0].properties
    kept = {name: own[name] for name in (TRIGGER_PROPERTY, CELLS_PROPERTY) if name in own}
    return payload.encode_documents([replace(documents[0], properties=kept)])


def edit_input(content: bytes, edits: Mapping[str, Any], *, execution: str) -> bytes:
    """Return encoded documents with these values, by document id, and with new ids.

    Every id changes, because a step that combines documents takes its id from the first one.
    """
    documents = payload.decode_documents(content) if content else ()
    if not documents:
        raise InvalidInput(f"execution {execution} has no input documents: retry it unchanged")
    if documents[0].media_type == SUMMARY_MEDIA_TYPE:
        raise InvalidInput(
            f"the input of execution {execution} is too large to edit (document_bytes_max): "
            "correct the file and deliver it again, or retry it unchanged"
        )
    editable = [_marked(one.id, "") for one in documents if not isinstance(one.value, Stored)]
    edits = {_marked(name, ""): value for name, value in edits.items()}
    if unknown := sorted(set(edits) - set(editable)):
        raise InvalidInput(
            f"the input has no document {unknown[0]} that can be edited; its ids start with: "
            f"{', '.join(editable[:10]) or '(none, because a large file cannot be edited)'}",
            field="documents",
        )
    encoded = lossless_json.dumps(edits)
    if b'"$bytes":{' in encoded:
        raise InvalidInput("`$bytes` must hold base64 text", field="documents")
    values = payload.decode_value(encoded)
    mark = _mark(execution)
    return payload.encode_documents(
        [
            replace(
                unmapped_rows.detached(one).with_value(values.get(_marked(one.id, ""), one.value)),
                id=_marked(one.id, mark),
            )
            for one in documents
        ]
    )


def for_rewriting(content: bytes, *, execution: str) -> bytes:
    """Return encoded documents whose overwrites get new effect keys, unlike their other writes."""
    documents = list(payload.decode_documents(content or b"[]"))
    renewal = {RENEWAL_PROPERTY: REWRITE_MARK + _mark(execution).removeprefix("~")}
    documents[:1] = [one.with_properties(renewal) for one in documents[:1]]
    return payload.encode_documents(documents)


def _marked(name: str, mark: str) -> DocumentId:
    """Set the mark of an edit on the first part of an id, which keeps its relation to a parent."""
    root, dot, rest = name.partition(".")
    return DocumentId(f"{_EDIT_MARK.sub('', root)}{mark}{dot}{rest}")


def _mark(execution: str) -> str:
    # An execution is edited at most once, so its id makes the new ids unique.
    number = int.from_bytes(hashlib.sha256(execution.encode()).digest()[:8])
    return f"~{number % 10**7}~{number // 10**7 % 10**7}"


def with_edited_ids(skipped: Iterable[str], *, execution: str) -> list[str]:
    """Return the writes to leave out, with the ids that `edit_input` gives their documents."""
    entries, mark = (entry.partition(" ") for entry in skipped), _mark(execution)
    return [f"{step} {_marked(name, mark)}" if name else step for step, _, name in entries]
