"""Apply a message schema in the `x12` and `edifact` file formats, which know no partner file."""

from collections.abc import Mapping
from typing import Any

from molecule.expression.expression import data_error
from molecule.formats.edi.layout import EdiLayout
from molecule.formats.edi.messages.model import ENVELOPE, Problem, Violation
from molecule.formats.edi.messages.reader import read_message
from molecule.formats.edi.messages.writer import write_messages
from molecule.formats.edi.segments import element_value
from molecule.formats.edi.standards import X12
from molecule.formats.schemas.json_schema import Schema


def to_document(
    message: Mapping[str, Any], schema: Schema, layout: EdiLayout
) -> tuple[dict[str, Any], list[Violation]]:
    """Return the fields of a message that the format has read, and its violations."""
    standard, rules = layout.standard, schema.native
    type_at, sender_at = (1, 6) if standard is X12 else (2, 2)
    if (kind := element_value(message["message"], type_at)) != rules.type:
        tag = standard.message.begin
        return {}, [Violation(Problem.INVALID_CODE, tag, "edi.type", rules.type, kind, type_at)]
    document, violations = read_message(
        rules, message["segments"], checks_counts=layout.rejects_wrong_counts
    )
    document[ENVELOPE] = {
        "partner": element_value(message["interchange"], sender_at),
        "type": kind,
        **{
            level.name: element_value(message[level.name], level.control)
            for level in (standard.interchange, standard.group, standard.message)
            if level.name in message
        },
        "headers": {name: message[name] for name in ("interchange", "group") if name in message},
    }
    return document, violations


def to_messages(documents: list[Any], schema: Schema, layout: EdiLayout) -> list[dict[str, Any]]:
    """Return documents as the format writes them. Raises `StepError` (data)."""
    messages = write_messages(documents, schema, layout)
    return [_headers(each) | message for each, message in zip(documents, messages, strict=True)]


def _headers(document: Mapping[str, Any]) -> dict[str, Any]:
    envelope = document.get(ENVELOPE)
    headers = envelope.get("headers") if isinstance(envelope, dict) else None
    if not isinstance(headers, dict):
        raise data_error(
            "edi.headers: must hold the `interchange` and `group` headers; to have them generated, "
            "use edi.send",
            field="format",
        )
    return headers
