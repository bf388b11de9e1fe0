"""Serialize document values in any supported format. Equal values produce equal bytes."""

import codecs
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from io import BytesIO
from typing import Any, Final

import orjson

from molecule.component.mappings.empty_fields import with_all_columns
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.formats.binary.layout import BINARY_FORMATS, BinaryLayout
from molecule.formats.delimited.writing import format_csv, format_csv_rows
from molecule.formats.edi.writing import format_edi
from molecule.formats.excel.writing import write_excel
from molecule.formats.fixed_scale import rows_with_scales, with_scales
from molecule.formats.fixed_width import format_fixed_width
from molecule.formats.hl7.writing import hl7_bytes
from molecule.formats.layouts import (
    CsvLayout,
    EdiLayout,
    ExcelLayout,
    FixedLayout,
    Hl7Layout,
    Layout,
    ParquetLayout,
    XmlLayout,
)
from molecule.formats.parquet_database import missing_library_error
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.text_cells import with_text_cells
from molecule.formats.xml.declarations import with_xml_encoding
from molecule.formats.xml.writing import format_xml
from molecule.model.codec import lossless_json
from molecule.model.document import Stored
from molecule.model.errors import StepError
from molecule.model.types.field_types import (
    NO_TYPES,
    Family,
    FieldType,
    FieldTypes,
    nest,
    parse,
    value_type,
)

BATCH_FORMATS: Final = (
    "json",
    "json_lines",
    "csv",
    "fixed_width",
    "xml",
    "excel",
    "parquet",
    *BINARY_FORMATS,
)
"""The formats that `write_batches` supports."""
_TEXT_CELL_FORMATS: Final = ("csv", "fixed_width", "xml", "excel")
_JSON_FORMATS: Final = ("json", "json_lines")
_ROW_FORMATS: Final = (*_TEXT_CELL_FORMATS, "parquet", *BINARY_FORMATS)
_json_line: Final = partial(
    orjson.dumps,
    default=partial(lossless_json.serializable, default=lossless_json.as_base64),
    option=orjson.OPT_PASSTHROUGH_SUBCLASS | orjson.OPT_APPEND_NEWLINE,
)


@dataclass(frozen=True, slots=True)
class Table:
    """The `count` rows of a file. `batches` may be called repeatedly, and yields no empty batch."""

    count: int
    batches: Callable[[], Iterable[Rows]]

    def values(self) -> Iterator[list[Any]]:
        """Yield the values of each batch."""
        return map(Rows.values, self.batches())


def format_of(value: object) -> str:
    """Return the format in which a value is written if its step names none."""
    if isinstance(value, bytes | Stored):
        return "bytes"
    return "text" if isinstance(value, str) else "json"


def write(
    value: Any,
    format_: str,
    *,
    charset: str = "utf-8",
    layout: Layout | None = None,
    types: FieldTypes = NO_TYPES,
    schema: Schema | None = None,
) -> bytes:
    """Serialize `value`. Raises `StepError` (data) if the format cannot represent it."""
    if isinstance(value, Stored):
        raise data_error(
            f"{value.name} is stored content of {value.size_bytes:,} bytes, which only a file, "
            "object or HTTP step with `format: bytes` can write; use one, or split it first",
            field="format",
        )
    if format_ == "bytes":
        if isinstance(value, bytes):
            return value
        raise data_error("format bytes requires the value to be bytes", field="format")
    if isinstance(value, bytes) and format_ in ("text", "csv", "excel", "fixed_width", "parquet"):
        raise _file_content_error(format_)
    if format_ == "text":
        if isinstance(value, str):
            return b"".join(_encode([with_xml_encoding(value, charset)], charset))
        raise data_error("format text requires the value to be a string", field="format")
    given = value_type(value, types)
    if schema is not None and format_ not in _ROW_FORMATS and not isinstance(layout, EdiLayout):
        from molecule.formats.typed.writing import conform_value

        value = conform_value(value, schema)
        types, schema = schema.types(value), None
    if format_ in _JSON_FORMATS:
        value = with_scales(value, given)
    if format_ == "json":
        return _json(lossless_json.dumps_outgoing, value)
    values = value if isinstance(value, list) else [value]
    if format_ == "json_lines":
        return _json(_json_lines, values)
    if isinstance(layout, EdiLayout):
        return b"".join(_encode([format_edi(values, layout)], charset))
    if isinstance(layout, Hl7Layout):
        return hl7_bytes(values, layout, charset)
    rows = Rows(len(values), whole=Column(values, declared=nest(types)))
    table = Table(len(values), lambda: [rows] if values else [])
    pieces: list[bytes] = []
    write_batches(table, format_, pieces.append, charset=charset, layout=layout, schema=schema)
    return b"".join(pieces)


def write_batches(
    table: Table,
    format_: str,
    output: Callable[[bytes], None],
    *,
    charset: str,
    layout: Layout | None,
    schema: Schema | None = None,
) -> None:
    """Pass `output` the bytes that `write` returns for the list of all values, piece by piece."""
    if isinstance(layout, BinaryLayout):
        from molecule.formats.binary.writing import binary_pieces

        for piece in binary_pieces(table.batches, table.count, layout):
            output(piece)
        return
    if schema is None and _takes_columns_from_rows(format_, layout):
        mapped = table.batches
        table = Table(table.count, lambda: map(with_all_columns, mapped()))
    if schema is not None:
        table, layout = _conformed(table, format_, layout, schema)
    elif format_ in (*_JSON_FORMATS, "csv", "xml"):
        unscaled = table.batches
        table = Table(table.count, lambda: map(rows_with_scales, unscaled()))
    if format_ in _TEXT_CELL_FORMATS:
        batches, convert = table.batches, partial(with_text_cells, is_flat=format_ != "xml")
        table = Table(table.count, lambda: map(convert, batches()))
    if isinstance(layout, ParquetLayout):
        try:
            from molecule.formats.writers.parquet import write_parquet
        except ImportError:
            raise missing_library_error() from None
        write_parquet(table.batches, layout, output)
    elif isinstance(layout, ExcelLayout):
        names = _columns(_rows_to_check(table), layout.columns, format_)
        write_excel(names, table.batches(), table.count, layout, output)
    else:
        for piece in _pieces(table, format_, charset, layout):
            output(piece)


def _takes_columns_from_rows(format_: str, layout: Layout | None) -> bool:
    if isinstance(layout, CsvLayout | ExcelLayout):
        return not layout.columns
    return format_ in ("csv", "parquet")


def _conformed(
    table: Table, format_: str, layout: Layout | None, schema: Schema
) -> tuple[Table, Layout | None]:
    from molecule.formats.typed.writing import BatchConformer

    conformer = BatchConformer(schema, format_, layout, table.count)
    if not table.count and isinstance(layout, ParquetLayout):
        unsized = FieldType(Family.DECIMAL)
        types = {
            name: "" if parse(one) == unsized else one for name, one in conformer.columns.items()
        }
        layout = ParquetLayout({**types, **layout.columns})
    elif not table.count and isinstance(layout, CsvLayout | ExcelLayout):
        layout = replace(layout, columns=layout.columns or tuple(conformer.columns))
    return Table(table.count, partial(conformer.batches, table.batches)), layout


def _pieces(table: Table, format_: str, charset: str, layout: Layout | None) -> Iterable[bytes]:
    if format_ == "json":
        return _json_array(table)
    if format_ == "json_lines":
        return (_json(_json_lines, values) for values in table.values())
    if isinstance(layout, FixedLayout):
        return _encode(
            (format_fixed_width(values, layout, charset) for values in table.values()), charset
        )
    if isinstance(layout, XmlLayout):
        texts = format_xml(table.values(), table.count, layout, charset)
        return _encode(texts, charset, errors="xmlcharrefreplace")
    return _encode(_csv(table, layout if isinstance(layout, CsvLayout) else CsvLayout()), charset)


def _file_content_error(format_: str) -> StepError:
    return data_error(
        f"the document is the content of a file, which cannot be written as {format_}; set "
        "`format: bytes` to write it unchanged",
        field="format",
    )


def _json(serialize: Callable[[Any], bytes], value: Any) -> bytes:
    if bytes in map(type, value if isinstance(value, list) else (value,)):
        raise _file_content_error("JSON")
    try:
        return serialize(value)
    except orjson.JSONEncodeError as error:
        raise data_error(f"the value cannot be written as JSON: {error}", field="format") from None


def _json_lines(values: list[Any]) -> bytes:
    # Each line has a much larger buffer than it needs, so do not keep them all for a `join`.
    content = BytesIO()
    content.writelines(map(_json_line, values))
    return content.getvalue()


def _json_array(table: Table) -> Iterator[bytes]:
    yield b"["
    for index, values in enumerate(table.values()):
        yield (b"," if index else b"") + _json(lossless_json.dumps_outgoing, values)[1:-1]
    yield b"]"


def _csv(table: Table, layout: CsvLayout) -> Iterator[str]:
    names = _columns(_rows_to_check(table), layout.columns, "csv")
    yield format_csv(names, [], layout)
    without_header = replace(layout, has_header=False)
    for rows in table.batches():
        yield format_csv_rows(names, rows, without_header)


def _rows_to_check(table: Table) -> Iterator[Any]:
    """Yield the rows. A batch of columns is represented by one empty row."""
    for rows in table.batches():
        if rows.columns:
            yield dict.fromkeys(rows.columns)
        else:
            yield from rows.values()


def _columns(rows: Iterable[Any], declared: Sequence[str], format_: str) -> list[str]:
    """Return the declared column names, or else all field names in order of appearance."""
    names: dict[str, None] = dict.fromkeys(declared)
    for row in rows:
        if not isinstance(row, dict):
            raise data_error(
                f"format {format_} requires each document to be an object", field="format"
            )
        if declared and (unknown := row.keys() - names):
            name = min(unknown)
            raise data_error(
                f"{name}: this field is not a column in the layout; remove the field or add "
                "the column",
                field=name,
            )
        names.update(dict.fromkeys(row))
    return list(names)


def _encode(texts: Iterable[str], charset: str, errors: str = "strict") -> Iterator[bytes]:
    if charset == "utf-16":  # Python's default byte order depends on the machine.
        yield codecs.BOM_UTF16_LE
        encoder = codecs.getincrementalencoder("utf-16-le")()
    else:
        encoder = codecs.getincrementalencoder(charset)(errors)
    try:
        yield from map(encoder.encode, texts)
        yield encoder.encode("", final=True)
    except UnicodeEncodeError as error:
        character = error.object[error.start]
        raise data_error(
            f"the character {character!r} cannot be encoded in {charset}", field="charset"
        ) from None
