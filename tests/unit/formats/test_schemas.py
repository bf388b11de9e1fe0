"""Every format reads and writes the values that a schema declares."""

import io
import random
from typing import Any

import pytest

from molecule.data.rows.arrow_columns import as_arrow
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.formats.bodies import decode_body, encode_body
from molecule.formats.delimited.layout import CsvLayout
from molecule.formats.delimited.typed_values import FieldTypes
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import BadRecord, ReadOptions, RecordBlock, UnreadableInput
from molecule.formats.schemas.columns import TableConformer
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.streaming.long_files import read_long
from molecule.formats.writing import BATCH_FORMATS, write
from molecule.model.errors import InvalidConfig, StepError
from tests.fakes.schema_files import ITEM, ITEM_TYPES, item, item_file, named, read_with, write_with

FORMATS = [name for name in BATCH_FORMATS if name not in ("avro", "protobuf")]


@pytest.mark.parametrize("format_", FORMATS)
def test_typed_values_survive_every_format(format_: str) -> None:
    given = [{"day": "2025-01-02", "active": "true", "price": "9.9", "count": "3", "sku": "00417"}]
    (record,) = read_with(write_with(given, format_, named(ITEM)), format_, named(ITEM))
    price = record.value["price"]
    assert str(price) in ("9.9", "9.90")  # Some writers pad it to the declared scale.
    assert repr(record.value) == repr(
        {"sku": "00417", "count": 3, "price": price, "active": True, "day": "2025-01-02"}
    )
    assert record.types == ITEM_TYPES
    assert read_with(write_with([], format_, named(ITEM)), format_, named(ITEM)) == []


@pytest.mark.parametrize("format_", FORMATS)
def test_rows_and_blocks_reject_the_same_record(format_: str) -> None:
    count, schema = 60 if format_ == "excel" else 900, named(ITEM)
    content, results = item_file(format_, count, bad=count // 2), []
    for reader in (read, read_long):
        options = ReadOptions(format_, layout=read_layout(format_, None, schema), schema=schema)
        values, bad = [], []
        for record in reader([content], options):
            if isinstance(record, BadRecord):
                bad.append((record.line, record.reason, record.content))
            elif isinstance(record, RecordBlock):
                values += record.value.values()
                assert record.value.types == ITEM_TYPES
            else:
                values.append(record.value)
        assert values == [item(at) for at in range(count) if at != count // 2]
        results.append(bad)
    assert results[0] == results[1]
    ((_, reason, kept),) = results[0]
    assert reason.startswith('price: expected a number with at most 2 decimal places, got "1.234"')
    assert b"1.234" in kept


CELLS = [
    "", " ", "0", "-0", "-0.5", "7", "007", "+7", " 7", "0x1F", "1e2", "1,2", "9.90", "9.999", "5.",
    "100", "9007199254740993", "1234567890123.12345", "null", "nan", "true", "é€", '1","2', None,
    "2025-02-28", "2025-02-30", "0000-01-01", "20250228", "2025-02-28T10:00:00",
    "2025-02-28 10:00:00", "2025-02-28T10:00", "2025-02-28T24:00:00", "2025-02-28T10:00:00.5Z",
    "2025-02-28T10:00:00+0100", 1, True, 1.5, 1e-7,
]  # fmt: skip


@pytest.mark.parametrize(
    "field",
    [
        "text", "integer", "decimal", "'decimal(4,2)'", "'decimal(2,2)'", "boolean", "date",
        "timestamp", "timestamptz", "varchar(2)", "{type: integer, required: true, maximum: 7}",
        "{type: text, pattern: '^[0-9]+$', max_length: 3}",
        "{type: float, minimum: 0}", "{type: text, enum: ['7']}", "{type: text, required: true}",
    ],
)  # fmt: skip
def test_a_column_gets_the_values_of_its_rows(field: str) -> None:
    schema, chance = named(f"fields: {{a: {field}}}"), random.Random(1)
    table = TableConformer(schema, {})
    for cells in [*([cell] for cell in CELLS), *(chance.sample(CELLS, 2) for _ in range(25))]:
        attempts = [schema.attempt({"a": cell}) for cell in cells]
        expected = [None if wrong else value for value, wrong in attempts]
        for column in (Column(cells), as_arrow(Column(cells))):
            rows, irregular = table.conform(Rows(len(cells), {"a": column}))
            actual = [None if at in irregular else row for at, row in enumerate(rows.values())]
            assert repr(actual) == repr(expected), cells


@pytest.mark.parametrize(
    "kind", ["number", "date", "bigint", "numeric(4,2)", "timestamp", "timestamptz"]
)
@pytest.mark.parametrize(
    "settings", [{}, {"nulls": ("0", "nan")}, {"decimal": ",", "thousands": "."}]
)
def test_a_typed_csv_column_gets_the_values_of_its_fields(kind: str, settings: Any) -> None:
    types = FieldTypes(CsvLayout(**settings))
    for text in (cell for cell in CELLS if isinstance(cell, str)):
        for column in (Column([text]), as_arrow(Column([text]))):
            try:
                expected = [types.parse(text, kind)]
            except ValueError:
                with pytest.raises(ValueError, match="expected"):
                    types.parse_column(column, kind)
            else:
                assert repr(types.parse_column(column, kind).values) == repr(expected)


@pytest.mark.parametrize("name", ["b", '"', "$bytes"])
def test_arrow_columns_omit_the_nulls_that_rows_do(name: str) -> None:
    schema = named("{open: true, fields: {a: {type: text, nullable: false}}}")
    table = TableConformer(schema, {}, keeps_nulls=True)
    for cell in [*CELLS, "\\\n", [1, 2], b"a", 2**63]:
        columns = {"a": Column(["x", None, None]), name: Column([cell, cell, None])}
        rows = Rows(3, {key: as_arrow(column) for key, column in columns.items()})
        actual = table.without_absent(table.conform(rows)[0])
        assert repr(actual.values()) == repr(list(map(schema.conform, rows.values())))
        assert actual.types == {"a": "text"}


def test_csv_follows_the_notation_of_its_layout() -> None:
    layout = {"delimiter": ";", "decimal": ",", "date_format": "DD.MM.YYYY", "header": False}
    content = write_with([item(1), {"sku": "A"}], "csv", named(ITEM), layout)
    assert content == b"00001;1;1,50;true;02.01.2025\r\nA;;;;\r\n"
    first, second, point, empty = read_with(
        content + b"B;;1.5;;\n;2;;;\n", "csv", named(ITEM), layout
    )
    assert (first.value, second.value["price"]) == (item(1), None)
    assert point.reason.startswith('price: expected a number such as 1234,5, got "1.5"')
    assert empty.reason.startswith("sku: expected text, got null")


def test_a_local_notation_is_taken_from_the_file() -> None:
    price, day = read_with(b"SKU;Price;Day\nA;1,5;\nB;1.250;22.01.2025\n", "csv", named(ITEM))
    assert (price.value["price"], day.value["price"], day.value["day"]) == (1.5, 1250, "2025-01-22")


@pytest.mark.parametrize("rule", [{"maximum": 20}, {"multipleOf": 2}, {"not": {"const": 3}}])
def test_every_rule_of_a_json_schema_applies_to_a_table(rule: dict[str, Any]) -> None:
    schema = Schema({"type": "object", "properties": {"n": {"type": "integer", **rule}}})
    rows = [{"n": n} for n in range(40)]
    records = read_with(write(rows, "csv"), "csv", schema)
    expected = [None if schema.validation_errors(row) else row for row in rows]
    assert [getattr(record, "value", None) for record in records] == expected


@pytest.mark.parametrize("format_", ["csv", "json_lines"])
@pytest.mark.parametrize("rule", [{}, {"dependentRequired": {"n": ["code"]}}, {"minProperties": 2}])
@pytest.mark.parametrize("odd", [{}, {"code": "x"}, {"code": None}, {"n": "9" * 30}])
def test_a_table_omits_and_rejects_what_its_rows_do(format_: str, rule: Any, odd: Any) -> None:
    fields = {"n": {"type": "integer"}, "code": {"type": "string", "pattern": "^A"}}
    schema = Schema({"type": "object", "properties": fields, **rule})
    rows = [{"n": str(at) if at % 3 else None, "code": "A", "other": "b"} for at in range(300)]
    rows[280] |= odd
    rows[282] |= odd
    expected = [None if wrong else value for value, wrong in map(schema.attempt, rows)]
    for reader in (read, read_long):
        values = []
        for record in reader([write(rows, format_)], ReadOptions(format_, schema=schema)):
            value = getattr(record, "value", None)
            values += value.values() if isinstance(value, Rows) else [value]
        assert repr(values) == repr(expected)


@pytest.mark.parametrize("mark", ".,")
def test_a_row_of_totals_is_no_record(mark: str) -> None:
    content = "sku;count;price\nA;1;1.25\nB;2;2.5\nTotal;3;3.75\n".replace(".", mark).encode()
    records = read_with(content, "csv", named(ITEM), {"decimal": mark})
    assert [record.value["price"] for record in records] == [1.25, 2.5]


def test_a_header_that_does_not_fit_is_one_error() -> None:
    with pytest.raises(UnreadableInput, match="missing columns: 'sku'; unknown columns: 'code'"):
        read_with(b"code,count\nA,1\n", "csv", named(ITEM))
    (record,) = read_with(b"note,SKU\n,A\n", "csv", named(ITEM + "open: true"))
    assert record.value == {"sku": "A", "note": ""}


@pytest.mark.parametrize("rows", [[], [{"sku": "A"}], [item(1)]])
def test_parquet_has_the_declared_types_whatever_the_rows_hold(rows: list[Any]) -> None:
    import pyarrow.parquet as pq

    types = pq.read_schema(io.BytesIO(write_with(rows, "parquet", named(ITEM)))).types
    assert list(map(str, types)) == ["string", "int64", "decimal128(8, 2)", "bool", "date32[day]"]


def test_excel_numbers_become_what_the_sheet_shows() -> None:
    import openpyxl

    book, file = openpyxl.Workbook(), io.BytesIO()
    sheet = book.worksheets[0]
    sheet.append(["SKU", "price"])
    sheet.append([417, 0.3000000000000001])
    sheet["A2"].number_format = "00000"
    book.save(file)
    (record,) = read_with(file.getvalue(), "excel", named(ITEM))
    assert record.value == {"sku": "00417", "price": 0.3}


@pytest.mark.parametrize("format_", FORMATS)
def test_a_writer_names_the_row_that_does_not_fit(format_: str) -> None:
    with pytest.raises(StepError, match=r'\[1\].count: expected a whole number, got "x"'):
        write_with([item(0), {"sku": "A", "count": "x"}], format_, named(ITEM))


def test_a_schema_can_locate_the_records_of_json() -> None:
    schema = named("fields: {n: integer}\nformat: {record: data}")
    (record,) = read_with(write({"data": [{"n": "1"}]}, "json"), "json", schema)
    assert record.value == {"n": 1}


def test_a_format_without_fields_refuses_a_schema() -> None:
    with pytest.raises(InvalidConfig, match="needs a format with named fields"):
        read_layout("text", None, named(ITEM))


@pytest.mark.parametrize("format_", ["json", "xml"])
def test_a_body_is_one_value(format_: str) -> None:
    schema = named("fields: {n: integer}")
    content = encode_body({"n": "77"}, format_, schema)
    assert decode_body(content, format_, schema) == ({"n": 77}, {"n": "bigint"})
    with pytest.raises(StepError) as caught:
        decode_body(content.replace(b"77", b"7.5"), format_, schema)
    assert caught.value.facts["path"] == "n"


def test_json_text_in_a_file_is_not_declared_to_be_a_json_string() -> None:
    (record,) = read_with(b"facts\n[1]\n", "csv", named("fields: {facts: jsonb}"))
    assert (record.value, dict(record.types)) == ({"facts": "[1]"}, {})
