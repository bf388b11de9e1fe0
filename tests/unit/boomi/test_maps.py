"""Translated maps give the values that Boomi's reference describes."""

import json

import pytest

from molecule.boomi.sql.select_list import column_names
from molecule.cli.main import main
from tests.unit.boomi import exports as x

SOURCE = x.json_profile("source", x.entry(2, "a") + x.entry(3, "b"))
TARGET = x.json_profile("target", x.entry(2, "text") + x.entry(3, "count", "number"))
COPY = x.mapping("convert", "source", "target", [(2, 2), (3, 3)])
PROCESS = x.process(
    "main", "convert", x.shape("convert", "map", '<map mapId="convert"/>', "done"), x.RETURN
)


@pytest.fixture
def run(tmp_path, capsys):
    def run(components, given=None, expected=None):
        (tmp_path / "export.xml").write_text(f"<export>{PROCESS}{TARGET}{components}</export>")
        main(["import", "boomi", str(tmp_path / "export.xml"), "-f", str(tmp_path)])
        if given:
            case = {"name": "maps", "input": given, "expect": {"documents": expected}}
            (tmp_path / "tests").mkdir(exist_ok=True)
            (tmp_path / "tests/main.yaml").write_text(
                json.dumps({"process": "main", "cases": [case]})
            )
            assert main(["process", "test", str(tmp_path)]) == 0, "".join(capsys.readouterr())
        return (tmp_path / "processes/main.yaml").read_text()

    return run


def function(kind, settings=(), options=""):
    outputs = '</Inputs><Outputs><Output key="1"/><Output key="2"/></Outputs>'
    body = x.mapping("convert", "source", "target", [(3, 3)], [(kind, [2, *settings], 2, options)])
    return SOURCE + body.replace("</Inputs>", outputs)


def query(sql):
    fields = '<DatabaseElement key="2" name="qty"/><DatabaseElement key="3" name="label"/>'
    body = f'<DBStatement statementType="select"><DBFields>{fields}</DBFields><sql>{sql}</sql>'
    return x.component("source", "profile.db", f"<Profile>{body}</DBStatement></Profile>")


def test_database_fields_are_filled_by_position(run):
    rows = [{"SKU": "pen", "qty": 4}, {"sku": None, "qty": 5}]
    run(
        query("select s.sku, max(n, 1) Qty from s") + COPY,
        rows,
        [{"text": "pen", "count": 4}, {"count": 5}],
    )


def test_unknown_column_positions_are_refused(run):
    assert "column 1 of the query" in run(query("select * from s") + COPY)
    sql = 'with t as (select z from y) select a.id, b.id, 1 + t.n, 2 as "x, y", t.*, k from t'
    assert column_names(sql) == [None, None, None, "x, y"]


def test_long_numbers_keep_their_digits(run):
    numbers = ["9007199254740993", 9007199254740995, "12"]
    run(
        SOURCE + COPY,
        [{"a": n, "b": n} for n in numbers],
        [{"text": str(n), "count": int(n)} for n in numbers],
    )


@pytest.mark.parametrize(
    ("kind", "settings", "options", "results"),
    [
        ("LeftTrim", ["3"], "", {"pencil": "cil", "ox": "ox", "": None}),
        ("RightTrim", ["3"], "", {"pencil": "pen", "ox": "ox"}),
        ("StringAppend", ["5", "-="], "", {"pencil": "penci", "ox": "ox-=-"}),
        ("StringPrepend", ["4", "0"], "", {"123456": "3456", "7": "0007"}),
        ("StringConcat", ["end"], '<StringConcat delimiter="/" fixedLength="4"/>', {"ox": "ox/e"}),
        ("StringSplit", [], '<StringSplit delimiter=";"/>', {"a;b": "b", "a": None, "": None}),
        (
            "StringSplit",
            [],
            '<StringSplit splitLength="4"/>',
            {"pencil": "il", "a": None, "": None},
        ),
        ("StringReplace", [r"[^\d.]+", "_"], "", {"1.5 kg2٣": "1.5_2_"}),
    ],
)
def test_string_functions(run, kind, settings, options, results):
    expected = [{"count": 1} | ({"text": text} if text else {}) for text in results.values()]
    run(function(kind, settings, options), [{"a": text, "b": 1} for text in results], expected)


def test_an_empty_lookup_key_matches_the_first_row(run):
    row = '<row><ref colIdx="0" value="a"/><ref colIdx="1" value="first"/></row>'
    table = (
        f"<CrossRefTable><ColumnHeaders><h/><h/></ColumnHeaders><Rows>{row}</Rows></CrossRefTable>"
    )
    ports = '<Input index="1" refId="1"/><Output index="2" refId="2"/>'
    options = f'<CrossRefLookup skipLookupIfNoInputs="false">{ports}{table}</CrossRefLookup>'
    run(
        function("CrossRefLookup", [], options),
        [{}, {"a": "z", "b": 1}],
        [{"text": "first"}, {"count": 1}],
    )


@pytest.mark.parametrize(
    ("first", "position", "text"),
    [("String2Upper", 1, "OX!"), ("String2Upper", 3, "!"), ("DocumentPropertyGet", 1, "d!")],
)
def test_a_user_defined_function_runs_its_steps_by_position(run, first, position, text):
    ports = (
        '<Inputs><Input key="1" name="Join"/><Input key="2" default="!"/></Inputs>'
        '<Outputs><Output key="2"/></Outputs>'
    )
    steps = (
        f'<FunctionStep key="5" position="2" type="StringConcat">{ports}</FunctionStep>'
        f'<FunctionStep key="6" position="{position}" type="{first}">{ports}<Configuration>'
        '<DocumentProperty propertyId="dynamicdocument.P" defaultValue="d"/>'
        "</Configuration></FunctionStep>"
    )
    wires = "".join(
        f'<Mapping fromFunction="{a}" fromKey="{b}" toFunction="{c}" toKey="{d}"/>'
        for a, b, c, d in [(0, 1, 6, 1), (6, 2, 5, 1), (5, 2, 0, 2)]
    )
    body = f"<Function>{ports}<Steps>{steps}</Steps><Mappings>{wires}</Mappings></Function>"
    call = function("userdefined").replace("<FunctionStep", '<FunctionStep id="shout"')
    run(call + x.component("shout", "transform.function", body), [{"a": "ox"}], [{"text": text}])


def test_a_script_placeholder_shows_its_source(run):
    script = "<Scripting><ScriptToExecute>b=a*2\npassword='hunter2'</ScriptToExecute></Scripting>"
    process = run(function("Scripting", [], script))
    assert "b=a*2" in process
    assert "hunter2" not in process


def test_fixed_width_records_are_read(run):
    body = (
        '<Profile><GeneralInfo fileType="datapositioned"/><DataOptions/><FlatFileRecord>'
        '<FlatFileElement key="3" name="n" startColumn="5" length="3" justification="right"/>'
        '<FlatFileElement key="2" name="sku" startColumn="0" length="4"/>'
        "</FlatFileRecord></Profile>"
    )
    run(
        x.component("source", "profile.flatfile", body) + COPY,
        ["pen # 12\nox\n"],
        [{"text": "pen", "count": 12}, {"text": "ox"}],
    )
