"""The `error.describe` step: turn a rejected document into a row of a report."""

import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import CONVERTS
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.formats.reported_rows import ROW_PROPERTY, UNREAD_PROPERTY
from molecule.model.document import Document
from molecule.model.types import typed_objects

_OWN_FIELDS: Final = ("file", "row", "record", "column", "reason")
_NAMED_COLUMN: Final = re.compile(r"""^(?:to\.|values\.)?([^:]+): |\b[Cc]olumn ["']([^"']+)["']""")
"""A step starts its message with the field, and a database quotes the column."""


@step(
    "error.describe",
    Spec(
        title="Describe a bad row",
        icon="file-text",
        search_terms=("report", "rejected", "reason"),
        summary="Add the file, row, column and reason of its error to a rejected document.",
        fields={
            "columns": Field.texts(
                "Fields of the document that come first, in this order. Other fields follow.",
                required=False,
            ),
            "file": Field.template(
                "Name of the source file, if its reader gives none.", required=False
            ),
        },
        by_row=True,
        example=Example(
            config="{type: error.describe, columns: [sku, price]}",
            given=({"price": "n/a", "sku": "A-1"},),
            error={"message": "price: not a number"},
            gives=(
                (
                    None,
                    {
                        "column": "price",
                        "reason": "price: not a number",
                        "sku": "A-1",
                        "price": "n/a",
                    },
                ),
            ),
        ),
    ),
)
class DescribeError(CoreCapabilities, standard=True):
    """Outputs one row per document, with all of its errors."""

    data_flow = CONVERTS
    purpose = Purpose.CONVERT
    reads_context = True
    discards_documents = True

    def __init__(self, config: Config) -> None:
        self._columns = config.texts("columns")
        self._file = config.optional_template("file")

    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the report's row."""
        # After `on_error: continue`, only some documents have an error.
        error = context.names.error if isinstance(context.names.error, Mapping) else {}
        fields = document.value if isinstance(document.value, dict) else {"value": document.value}
        message = str(error.get("message", ""))
        row = self._origin(document, context)
        row["column"] = error.get("column") or _column_in(message, fields)
        row["reason"] = error.get("reason") or message
        types = {}
        for name in (*self._columns, *fields):
            if name in fields:
                is_taken = name in _OWN_FIELDS or name.startswith("row.")
                column = f"row.{name}" if is_taken else name
                row[column] = fields[name]
                if name in document.types:
                    types[column] = document.types[name]
        properties = typed_objects.updated(document.properties, {}, without=(UNREAD_PROPERTY,))
        return Emit(None, Document(document.id, row, properties=properties, types=types))

    def _origin(self, document: Document, context: StepContext) -> dict[str, Any]:
        """Return the file, and the document's row in it or its position in a step's output."""
        trigger, origin = context.names.trigger, dict[str, Any]()
        if self._file is not None:
            origin["file"] = self._file.text(document, context.names)
        if place := document.properties.get(ROW_PROPERTY):
            file, line = place
            return {"file": file, "row": line} | origin
        if not origin and isinstance(trigger, Mapping) and "line" in trigger:
            names = (trigger.get("file"), trigger.get("member"))
            origin = {"file": "/".join(map(str, filter(None, names))), "row": trigger["line"]}
        _, is_part, position = document.id.rpartition(".")
        if is_part and position.isdecimal():
            origin["record"] = int(position) + 1
        return origin


def _column_in(message: str, fields: Iterable[str]) -> str:
    """Return the field that a message names, ignoring case and separators, or ""."""
    for match in _NAMED_COLUMN.finditer(message):
        for name in fields:
            if _simplified(name) == _simplified(match[1] or match[2]):
                return name
    return ""


def _simplified(name: str) -> str:
    return "".join(filter(str.isalnum, name.lower()))
