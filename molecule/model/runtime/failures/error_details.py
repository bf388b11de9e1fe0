"""Keep the facts of a step's error that locate its cause, so that a next step can be derived.

A component gives them as keyword arguments of its `StepError`. They are stored with the
execution's documents, and are encrypted and purged with them.
"""

import hashlib
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

import orjson

from molecule.model.codec import lossless_json

Details = Mapping[str, str]

NAMES: Final = (
    *("table", "key_table", "key", "file", "file_line", "column"),
    *("expression", "jsonata_code", "cause"),
)
"""`key` is the key that the lookup `table` or the `key_table` lacks. `column` is a name, a number
or a cell reference. `expression` is the source of an expression that failed, and `jsonata_code`
the kind of its error. `cause` is a `FailureCause`.
"""
RECORD_NAME: Final = "record_name"
"""The detail with the business key of the failed document, such as `invoice 4711`."""
REQUEST_FIELD: Final = "request_field"
REQUEST_PROBLEM: Final = "request_problem"
"""The details with the field of a listener's request that has caused the error, and its fault."""
SAMPLE_NAME: Final = "/error"
"""The sample that holds the details of the error that ended an execution. No step has this path."""
DOUBT_SAMPLE_NAME: Final = "/doubt"
"""The sample that names the records whose effects were last in doubt."""
FIELD: Final = "error_details"
"""The field that holds the details in the encoded document of a dead letter."""
_LENGTH_MAX: Final = 200


def record_name(keys: Iterable[tuple[str, str]]) -> str:
    """Return the `RECORD_NAME` for the names and values of a record's keys."""
    return ", ".join(f"{name} {value}" for name, value in keys)


def has_key(record: str, text: str) -> bool:
    """Return whether a search text is a record's name, one of its keys, or the value of one."""
    keys = record.split(", ")
    values = (one.partition(" ")[2] for one in (record, *keys))
    return text in values or text.replace(": ", " ") in (record, *keys)


def doubt_detail(step: str, document: str) -> str:
    """Return the detail of the doubt sample that names one record. An ID may contain its key."""
    return hashlib.sha256(f"{step} {document}".encode()).hexdigest()[:16]


def from_facts(facts: Mapping[str, object]) -> Details | None:
    """Return the details among the facts of a `StepError`, or None if it has none."""
    details = {name: str(facts[name]) for name in NAMES if facts.get(name)}
    if details and (field := facts.get("field")):
        details["field"] = str(field)
    return details or None


def encode(details: Details, sanitize: Callable[[str], str]) -> bytes:
    """Encode details for storage. `sanitize` removes secrets from a string."""
    return orjson.dumps({name: sanitize(text)[:_LENGTH_MAX] for name, text in details.items()})


def attach(documents: bytes, details: Details | None, sanitize: Callable[[str], str]) -> bytes:
    """Add details to the last of some encoded documents. Decoding the documents ignores them."""
    if not details:
        return documents
    return b'%b,"%b":%b}]' % (documents[:-2], FIELD.encode(), encode(details, sanitize))


def of_dead_letter(content: bytes, code: str) -> Details:
    """Return the details in a dead letter's payload, with the origin of its document."""
    documents = lossless_json.loads_stored(content) if content else []
    last = documents[-1] if documents else {}
    return with_origin(last.get(FIELD, {}), last, is_bad_record=code == "bad_record")


def trigger_facts(content: bytes) -> Mapping[str, Any]:
    """Return the `$trigger` of a trigger's dead letter. A row has `line`, a file only `file`."""
    documents = lossless_json.loads_stored(content)
    return (documents[0].get("properties") or {}).get("trigger", {}) if documents else {}


def with_origin(
    details: Details, document: Mapping[str, Any], *, is_bad_record: bool = False
) -> Details:
    """Add the position that the failed document had in its file, as far as it is known."""
    if "file" in details:
        return details
    properties = document.get("properties") or {}
    trigger = properties.get("trigger")
    if is_bad_record and isinstance(place := properties.get("place"), str):
        origin = {"place": place}
    elif isinstance(trigger, Mapping) and trigger.get("file") and trigger.get("line"):
        origin = {"file": str(trigger["file"]), "file_line": str(trigger["line"])}
    else:
        _, is_part, position = str(document.get("id", "")).rpartition(".")
        has_position = is_part and position.isdecimal() and len(position) < len(str(2**63))
        origin = {"record": str(int(position) + 1)} if has_position else {}
    return {**origin, **details}
