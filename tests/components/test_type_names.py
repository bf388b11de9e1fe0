"""Every type name is accepted in every place, and has the same meaning there."""

from io import BytesIO

import pyarrow.parquet as pq
import pytest

from molecule.connectors.http.listener._parameters import read_parameters
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import BadRecord, ReadOptions
from molecule.formats.writers.parquet_arrays import arrow_type
from molecule.formats.writing import write
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.types.conversions import converter
from molecule.model.types.field_types import parse
from molecule.model.types.type_names import SYNONYMS, TYPE_NAMES, declared_type
from molecule.steps.transform import sql_database, sql_subprocess
from tests.components.builders import a_context, a_document
from tests.components.lists import values
from tests.fakes.schema_files import component_with, named

UUID = "0a1b2c3d-0000-4000-8000-00000000000f"
EXAMPLES = {  # A text, its value, a text that does not fit, and DuckDB's type.
    "text": ("007", "007", None, "VARCHAR"),
    "varchar(3)": ("007", "007", "0007", "VARCHAR"),
    "integer": ("05000000000", 5_000_000_000, "1.5", "BIGINT"),
    "decimal": ("9.125", 9.125, "abc", "DECIMAL(38,3)"),
    "decimal(4,2)": ("9.90", 9.9, "9.125", "DECIMAL(4,2)"),
    "float": ("0.1", 0.1, "abc", "DOUBLE"),
    "boolean": ("TRUE", True, "maybe", "BOOLEAN"),
    "date": ("2025-12-31", "2025-12-31", "2025-12-31T13:45:00", "DATE"),
    "time": ("13:45", "13:45:00", "13:45:00+01:00", "TIME"),
    "timetz": ("13:45+01", "13:45:00+01:00", "13:45", "TIME WITH TIME ZONE"),
    "timestamp": ("2025-12-31 13:45", "2025-12-31T13:45:00", "2025-12-31T13:45:00Z", "TIMESTAMP"),
    "timestamptz": (
        "2025-12-31 13:45+00", "2025-12-31T13:45:00+00:00", "2025-12-31T13:45:00",
        "TIMESTAMP WITH TIME ZONE",
    ),
    "interval": ("1 day", "1 day", None, "INTERVAL"),
    "uuid": (UUID.upper(), UUID, "abc", "UUID"),
    "binary": ("AP8=", "AP8=", "a", "BLOB"),
    "json": ("12", "12", None, "JSON"),
}  # fmt: skip
OTHER_SPELLINGS = {
    **SYNONYMS,
    "BIGINT": "integer",
    "DECIMAL(4,2)": "decimal(4,2)",
    "numeric(4, 2)": "decimal(4,2)",
    "DOUBLE": "float",
    "VARCHAR": "text",
    "bytea": "binary",
}
NAMES = [*EXAMPLES, *OTHER_SPELLINGS]
FLAT_FORMATS = ("csv", "excel", "fixed_width")


@pytest.fixture(autouse=True)
def _without_subprocess(monkeypatch):
    def responses(request, cells, **_):
        return map(sql_subprocess.checked_part, sql_database.responses(request, cells))

    monkeypatch.setattr(sql_subprocess, "stream", responses)


def layout(format_, name):
    if format_ == "fixed_width":
        columns = [{"name": "a", "width": 40, "kind": name}]
        return read_layout(format_, {"columns": columns, "decimal": "."})
    if format_ == "parquet":
        return read_layout(format_, {"columns": {"a": name}})
    return read_layout(format_, {"kinds": {"a": name}, "decimal": "."})


def written_and_read(format_, value, written_as, read_as):
    content = write([{"a": value}], format_, layout=layout(format_, written_as))
    (record,) = read([content], ReadOptions(format_, layout=layout(format_, read_as)))
    return record


def step_output(type_, fields, text):
    return component_with(type_, fields).process(a_document({"a": text}), a_context()).document


def selected(name, text, column="a"):
    settings = f"statement: 'SELECT {column} AS a FROM documents', columns: {{a: '{name}'}}"
    return values(f"{{type: sql.transform, {settings}}}", {"a": text})[0]["a"]


def table_write(name):
    return component_with("delta.write", f"table: t, columns: {{a: '{name}'}}")


CONVERTING = {
    "schema": lambda name, text: named(f"fields: {{a: '{name}'}}").conform({"a": text})["a"],
    "map": lambda name, text: step_output(
        "map", f"to: {{a: a}}, types: {{a: '{name}'}}", text
    ).value["a"],
    "validate": lambda name, text: step_output("validate", f"fields: {{a: '{name}'}}", text).value[
        "a"
    ],
    "listener": lambda name, text: read_parameters("/", {"a": name})[0].read({"a": text}),
}


def example(name):
    return EXAMPLES[OTHER_SPELLINGS.get(name, name)]


def test_every_name_has_an_example():
    assert TYPE_NAMES.keys() <= EXAMPLES.keys()


@pytest.mark.parametrize("name", NAMES)
def test_schemas_steps_and_listeners(name):
    text, value, misfit, kind = example(name)
    for place, convert in CONVERTING.items():
        if (place, kind) == ("listener", "JSON"):
            continue  # A parameter is a single value.
        assert convert(name, text) == value
        if misfit:
            with pytest.raises(StepError):
                convert(name, misfit)


@pytest.mark.parametrize("format_", FLAT_FORMATS)
@pytest.mark.parametrize("name", NAMES)
def test_layouts(name, format_):
    text, value, misfit, _ = example(name)
    if (format_, name) == ("fixed_width", "number"):
        value = text
    if (format_, name) != ("excel", "boolean"):  # Excel has boolean cells.
        assert written_and_read(format_, text, "text", name).value == {"a": value}
    record = written_and_read(format_, value, name, name)
    assert record.value == {"a": value}
    if name not in ("text", "string", "number", "boolean", "json", "any"):
        assert record.types == {"a": declared_type(name)}
    if misfit and name != "date_time":
        assert isinstance(written_and_read(format_, misfit, "text", name), BadRecord)
        with pytest.raises(StepError):
            write([{"a": misfit}], format_, layout=layout(format_, name))


@pytest.mark.parametrize("name", NAMES)
def test_sql_transform(name):
    text, value, misfit, kind = example(name)
    assert selected(name, text, "typeof(a)") == kind
    if kind not in ("INTERVAL", "JSON"):
        assert converter(declared_type(name))(selected(name, text)) == value
    if misfit:
        with pytest.raises(StepError):
            selected(name, misfit)


@pytest.mark.parametrize("name", NAMES)
def test_parquet(name):
    text, value, misfit, kind = example(name)
    content = write([{"a": text}], "parquet", layout=layout("parquet", name))
    assert pq.read_schema(BytesIO(content)).types == [arrow_type(kind)]
    stored = written_and_read("parquet", text, name, name).value["a"]
    assert converter(declared_type(name))(stored) == value
    if misfit:
        with pytest.raises(StepError):
            written_and_read("parquet", misfit, name, name)


@pytest.mark.parametrize("name", NAMES)
def test_table_writes(name):
    assert parse(table_write(name)._settings.columns["a"]).family is parse(example(name)[3]).family


def test_released_spellings_keep_their_meaning():
    assert selected("INTEGER", 1, "typeof(a)") == "INTEGER"
    assert selected("DATE", "2025-12-31T13:45:00") == "2025-12-31"
    zoned = written_and_read("csv", "2025-12-31T13:45:00+01:00", "text", "date_time")
    assert zoned.types == {"a": "timestamptz"}
    assert written_and_read("csv", "1.5", "text", "number").types == {}


@pytest.mark.parametrize(("name", "text"), [("integer", str(2**63)), ("time", "13:45:00.0000001")])
def test_a_value_that_the_database_would_cut_is_refused(name, text):
    with pytest.raises(StepError, match=r"columns\.a: expected"):
        selected(name, text)


def test_every_place_lists_the_names_for_an_unknown_one():
    places = [
        *(lambda name, one=one: one(name, "") for one in CONVERTING.values()),
        *(lambda name, one=one: layout(one, name) for one in (*FLAT_FORMATS, "parquet")),
        lambda name: component_with(
            "sql.transform", f"statement: SELECT 1, columns: {{a: {name}}}"
        ),
        table_write,
    ]
    for place in places:
        with pytest.raises(
            InvalidConfig, match=r"decmal; did you mean decimal\? The types are text,"
        ):
            place("decmal")
