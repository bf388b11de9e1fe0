"""Maps, parameters and splits give the same values for each kind and size of document."""

import asyncio
import json
from decimal import Decimal

import pytest

from molecule.boomi import repository
from molecule.boomi.export_reader import read_export
from molecule.component.registry import built_in_components
from molecule.config import Limits
from molecule.rehearsal import suite
from tests.unit.boomi import exports as x
from tests.unit.boomi import test_data_shapes as shapes
from tests.unit.boomi.test_map_structures import XML, convert, flat, record

ROWS = [("007", "0"), ("Zoë's ", "2.50"), ("Total", "")]
LIMITS = Limits(expression_steps_max=20_000, expression_ms_max=60_000)
"""The default number of steps for 20,000 rows, scaled to `MANY`."""
MANY = [(f"{number:03}", str(number)) for number in range(400)]
MAP = ("map", '<map mapId="convert"/>')
CACHE = x.component(
    "cities",
    "documentcache",
    '<DocumentCache profile="order"><CacheIndex indexId="1" indexName="id">'
    '<cacheKey id="2" elementKey="2"/></CacheIndex></DocumentCache>',
)
LOOKUP = (
    '<DocumentCacheLookup docCache="cities" cacheIndex="1"><Input index="1" keyId="2"/>'
    '<Output index="2" key="3"/></DocumentCacheLookup>'
)
SCRIPT = (
    '<Scripting language="javascript"><ScriptToExecute>b = a + "!"; c = 1;</ScriptToExecute>'
    '<Input index="1" name="a"/><Output index="2" name="b"/><Output index="3" name="c"/>'
    "</Scripting>"
)
DATABASE = x.component(
    "db",
    "connector-settings",
    '<DatabaseConnectionSettings className="org.postgresql.Driver" driverId="custom" '
    'urlFormat="jdbc:postgresql://erp.example.com/erp" username="shop"/>',
    "database",
) + x.operation("get", '<DatabaseGetAction><ReadProfile profileId="in"/></DatabaseGetAction>')


def profile(kind, id_, keys):
    """Build a profile for a list of records with the fields f2, f3 and so on."""
    entries = "".join(x.entry(key, f"f{key}") for key in keys)
    if kind == "object":
        return x.json_profile(id_, x.entry(20, "top") + x.entry(9, "items", items=entries))
    if kind == "array":
        root = x.entry(9, "", items=entries).removesuffix("</JSONObjectEntry>").partition(">")[2]
        return x.json_profile(id_, "").replace("<JSONObject></JSONObject>", root)
    fields = "".join(f'<XMLElement key="{key}" name="f{key}"/>' for key in keys)
    if kind == "xml":
        item = f'<XMLElement key="90" name="r" maxOccurs="-1">{fields}</XMLElement>'
        root = f'<DataElements><XMLElement key="1" name="all">{item}</XMLElement></DataElements>'
        return x.component(id_, "profile.xml", f"<XMLProfile>{root}</XMLProfile>")
    if kind == "query":
        body = f"<DBFields>{fields.replace('XML', 'Database')}</DBFields>"
        body = f'<DBStatement statementType="select">{body}<sql>SELECT f2, f3 FROM t</sql>'
        body = f"<DataElements>{body}</DBStatement></DataElements>"
        return x.component(id_, "profile.db", f"<DatabaseProfile>{body}</DatabaseProfile>")
    quote = "textqualifierdouble" if kind == "quoted" else "na"
    options = f'fileDelimiter="commadelimited" textQualifier="{quote}"'
    general = 'fileType="delimited" useColumnHeaders="true"'
    return flat(record(dict.fromkeys(keys, "")), options, general).replace('"flat"', f'"{id_}"')


def document(kind, rows):
    items = [{f"f{key}": cell for key, cell in enumerate(row, 2) if cell} for row in rows]
    if kind in {"array", "object"}:
        return items if kind == "array" else {"items": items} if items else {}
    if kind == "xml":
        records = ("".join(f"<{k}>{v}</{k}>" for k, v in item.items()) for item in items)
        return f"{XML}<all>{''.join(f'<r>{text}</r>' for text in records)}</all>\n"
    quote = '"' if kind == "quoted" else ""
    lines = [[f"f{key}" for key, _ in enumerate((rows or ROWS)[0], 2)], *rows]
    return "".join(",".join(quote + cell + quote for cell in line) + "\r\n" for line in lines)


def case(source, rows, expected):
    if source == "query":
        answer = [{"F2": name, "f3": amount or None} for name, amount in rows]
        return shapes.case([{}], expected, answers={"s0": [answer]})
    given = document(source, rows)
    return shapes.case([f"\ufeff{given}" if isinstance(given, str) else given], expected)


def run(folder, source, components, path, cases):
    """Run shapes on the source, after one city is cached."""
    if source == "query":
        path = [
            ("connectoraction", '<connectoraction connectionId="db" operationId="get"/>'),
            *path,
        ]
    process = x.process(
        "main",
        "both",
        x.shape("both", "branch", "<branch/>", {"1": "city", "2": "s0"}),
        x.message("city", """'{"id": "007", "ship to": "Köln"}'""", "load"),
        x.shape("load", "doccacheload", '<doccacheload docCache="cities"/>'),
        shapes.chain("s", *path),
        x.RETURN,
    )
    if source == "query":
        process = process.replace("passthroughaction", "noaction") + DATABASE
    export = folder / "export.xml"
    components += profile(source, "in", [2, 3])
    export.write_text(f"<export>{process}{x.ORDER}{CACHE}{components}</export>")
    files = repository.translate(*read_export(export)).files
    named = [{"name": f"case {number}", **item} for number, item in enumerate(cases)]
    files["tests/main.yaml"] = json.dumps({"process": "main", "cases": named})
    encoded = {name: text.encode() for name, text in files.items()}
    report = asyncio.run(suite.run(encoded, built_in_components(), LIMITS))
    assert report.findings == (), report.findings
    problems = [result.problems for result in report.results]
    assert problems == [()] * len(cases), problems


SOURCES = ["query", "csv", "array", "object", "xml"]
TARGETS = ["quoted", "array", "object", "xml", "csv"]


@pytest.mark.parametrize(("source", "target"), list(zip(SOURCES, TARGETS, strict=True)))
def test_lookups_scripts_totals_and_defaults(tmp_path, source, target):
    functions = [
        ("DocumentCacheLookup", [2], 4, LOOKUP),
        ("Scripting", [2], 5, SCRIPT),
        ("Sum", [3], 6, ""),
        ("LineItemIncrement", ["1", ""], 7, ""),
    ]
    body = convert("in", "to", [(2, 2), (3, 3)], functions)
    body = body.replace("</Inputs>", '</Inputs><Outputs><Output key="2"/></Outputs>')
    body = body.replace("</Map>", '<Defaults><Default toKey="3" value="none"/></Defaults></Map>')
    mapped, total = [], Decimal()
    for number, (name, amount) in enumerate(ROWS, 1):
        total += Decimal(amount or 0)
        city = "Köln" if name == "007" else ""
        mapped.append((name, amount or "none", city, f"{name}!", str(total), str(number)))
    cases = [case(source, ROWS[:size], [document(target, mapped[:size])]) for size in (1, 3)]
    no_data = {"expect": {"state": "FAILED"}} if target in {"object", "xml"} else {}
    cases.append(case(source, [], []) | no_data)
    run(tmp_path, source, profile(target, "to", range(2, 8)) + body, [MAP], cases)


@pytest.mark.parametrize("source", ["array", "csv", "xml"])
def test_a_parameter_reads_the_first_record(tmp_path, source):
    name = shapes.field("in", 2)
    keys = f'<cacheKeyValues><cacheKeyValue cacheKeyId="2">{name}</cacheKeyValue></cacheKeyValues>'
    settings = {"docCache": "cities", "docCacheIndex": 1, "elementId": 3}
    city = shapes.value("documentcache", "documentcacheparameter", keys, **settings)
    cases = [
        case(source, [], ["null|null"]),
        case(source, ROWS[:1], ["007|Köln"]),
        case(source, ROWS, ["007|Köln"]),
        case(source, ROWS[1:], ["Zoë's |null"]),
        case(source, ROWS[2:], ["Total|null"]),
    ]
    run(tmp_path, source, "", [shapes.show(name, city)], cases)


@pytest.mark.parametrize("source", ["query", "array"])
def test_rows_are_mapped_before_they_are_combined(tmp_path, source):
    body = convert("in", "to", [(2, 2), (3, 3)], [("DocumentCacheLookup", [2], 4, LOOKUP)])
    mapped = [(name, amount, "Köln" if name == "007" else "") for name, amount in MANY]
    cases = [case(source, MANY, [document("array", mapped)])]
    run(tmp_path, source, profile("array", "to", [2, 3, 4]) + body, [MAP], cases)


def test_running_totals_and_counters_take_linear_time(tmp_path):
    functions = [("Sum", [3], 2, ""), ("LineItemIncrement", ["1", 2], 3, "")]
    body = profile("csv", "to", [2, 3]) + convert("in", "to", [], functions)
    mapped = [(str(number * (number + 1) // 2), "1") for number in range(120)]
    run(tmp_path, "csv", body, [MAP], [case("csv", MANY[:120], [document("csv", mapped)])])


def test_batches_keep_their_order_and_null_is_no_item(tmp_path):
    split = shapes.split('JSONOptions profileId="in" linkElementKey="90" batchCount="21"')
    batches = [document("array", MANY[start : start + 21]) for start in range(0, 400, 21)]
    cases = [case("array", MANY, batches), shapes.case([None, [], [0]], [[0]])]
    run(tmp_path, "array", "", [shapes.data(split)], cases)


def test_a_null_list_adds_nothing_to_a_combination(tmp_path):
    combine = shapes.combine('JSONOptions profileId="in" linkElementKey="90"')
    one = document("object", ROWS[:1])
    cases = [shapes.case([{"items": None}, one], [one])]
    run(tmp_path, "object", "", [shapes.data(combine)], cases)


def test_numbers_keep_their_digits(tmp_path):
    target = x.json_profile("to", x.entry(2, "text") + x.entry(3, "number", "number"))
    numbers = {"1234567890123.456": 1234567890123.456, "0.0000001": 1e-7, "0": 0}
    texts = {".5": 0.5, " 007 ": 7, "0012345678901234567890": 12345678901234567890}
    given = [f"\ufeff{json.dumps({'id': value})}" for value in (*numbers.values(), *texts)]
    expected = [{"text": text, "number": number} for text, number in (numbers | texts).items()]
    cases = [shapes.case(given, expected), shapes.case([{"id": "0x1F"}], {"state": "FAILED"})]
    run(tmp_path, "csv", target + convert("order", "to", [(2, 2), (2, 3)]), [MAP], cases)


@pytest.mark.parametrize(
    ("source", "others"), [("xml", ["<fault/>"]), ("object", [{"error": 1}, [{"items": []}]])]
)
def test_a_document_of_another_profile_fails(tmp_path, source, others):
    cases = [shapes.case([other], {"state": "FAILED"}) for other in others]
    cases.append(case(source, ROWS, [document(source, ROWS)]))
    run(tmp_path, source, convert("in", "in", [(2, 2), (3, 3)]), [MAP], cases)


def test_a_parameter_reads_the_first_of_a_repeated_xml_element(tmp_path):
    cases = [shapes.case(["<all><r><f2>1</f2><f2>2</f2></r></all>"], ["1"])]
    run(tmp_path, "xml", "", [shapes.show(shapes.field("in", 2))], cases)


@pytest.mark.parametrize("source", ["query", "array"])
def test_a_map_that_reads_no_field_runs_once(tmp_path, source):
    body = convert("in", "to", [], [("Scripting", ["a"], 2, SCRIPT)])
    body = body.replace("</Inputs>", '</Inputs><Outputs><Output key="2"/></Outputs>')
    cases = [case(source, ROWS, [[{"f2": "a!"}]])]
    run(tmp_path, source, profile("array", "to", [2]) + body, [MAP], cases)
