"""Read and write the body of an HTTP message with a schema."""

from typing import Any, Final

from molecule.formats.layouts import XmlLayout, read_layout
from molecule.formats.reading import read_all
from molecule.formats.records import BadRecord, ReadOptions, UnreadableInput
from molecule.formats.schemas.json_schema import Schema, refuses_formulas
from molecule.formats.writing import write
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.types.field_types import FieldTypes

_FORMATS: Final = {
    **{name: name for name in ("json", "xml", "csv")},
    **dict.fromkeys(("x-ndjson", "ndjson", "jsonl"), "json_lines"),
}
_RECORD_BYTES_MIN: Final = 1024 * 1024


def format_of(media_type: str) -> str:
    """Return the format for a `Content-Type`, or an empty string."""
    subtype = media_type.partition(";")[0].strip().lower().partition("/")[2]
    return _FORMATS.get(subtype.rpartition("+")[2], "")


def _options(
    content: bytes | str, format_: str, schema: Schema | None, charset: str = "utf-8"
) -> tuple[bytes, ReadOptions]:
    """Return a body as bytes, and the options for reading it. Raises `UnreadableInput`."""
    try:
        layout = read_layout(format_, None, schema, refuses_formulas=refuses_formulas(schema))
        if isinstance(content, bytes) and charset.lower() not in ("", "utf-8"):
            content = content.decode(charset)
        encoded = content.encode() if isinstance(content, str) else content
    except InvalidConfig as error:
        raise UnreadableInput(error.message) from None
    except LookupError, UnicodeError:
        raise UnreadableInput(f"the body is not valid {charset} text") from None
    return encoded, ReadOptions(
        format_,
        record_bytes_max=max(len(encoded) * 2, _RECORD_BYTES_MIN),
        layout=layout,
        is_text=isinstance(content, str),
        schema=schema,
    )


def decode_body(
    content: bytes | str, format_: str, schema: Schema, charset: str = "utf-8"
) -> tuple[Any, FieldTypes]:
    """Return a body's conformed value and its types. A body of several records is a list.

    Raises `StepError` (`schema_mismatch`), or `UnreadableInput` if the body is malformed.
    """
    encoded, options = _options(content, format_, None if format_ == "json" else schema, charset)
    values = []
    for record in read_all([encoded], options):
        if isinstance(record, BadRecord):
            raise _error(record)
        values.append(record.value)
    value: Any = values
    if format_ == "json":
        value = schema.conform(values[0])
    elif schema.shape.items is not None:
        value = schema.conform(values)
    elif isinstance(options.layout, XmlLayout) and len(options.layout.record) <= 1:
        if len(values) != 1:
            raise UnreadableInput(f"expected one record, but the body has {len(values)}")
        (value,) = values
    return value, schema.types(value)


def encode_body(value: Any, format_: str, schema: Schema) -> bytes:
    """Return a value as a UTF-8 body. Raises `StepError` (data) or `InvalidConfig`."""
    return write(value, format_, layout=read_layout(format_, None, schema), schema=schema)


def _error(record: BadRecord) -> Exception:
    message = f"{record.location}: {record.reason}"
    if record.mismatch is None:
        return UnreadableInput(message)
    return StepError(
        message, error_class=ErrorClass.DATA, error_code="schema_mismatch", **record.mismatch
    )
