"""EDI message schemas: reading, writing, validating and overriding."""

import re
from functools import cache

import pytest

from molecule.component.conversions import plain_yaml
from molecule.formats import reading, writing
from molecule.formats.edi.messages.parsing import parse_message_schema
from molecule.formats.edi.messages.reader import read_message
from molecule.formats.edi.messages.writer import UnwritableMessage, write_message
from molecule.formats.edi.segments import format_segment, parse_segment
from molecule.formats.edi.standards import DELIMITERS
from molecule.formats.layouts import read_layout
from molecule.formats.records import ReadOptions
from molecule.formats.schemas.schema_files import load_named
from molecule.formats.schemas.sources import BUILT_IN
from molecule.model.errors import InvalidConfig
from tests.connectors.edi.test_edi import x12

BEG, PO1 = "BEG*00*SA*0047**20260301~", "PO1*1*2*EA*9.9**VP*00417~"
BSN = "BSN*00*S1*20260301*1200~"
SAMPLES = {
    "x12-850": "BEG*00*SA*0047**20260301**AC~REF*DP*12~REF*ZZ*x~CSH*N~DTM*002*20260310*0800~"
    "N1*ST*Depot*92*D1~N3*1 Road~N3*Gate 4~N1*VN*Us~PO1*1*2*EA*9.9**ZZ*q*VP*00417~CUR*BY*EUR~"
    "PID*F****Bolt~SLN*1**I*6*EA~PID*F****Nut~AMT*TT*19.8~CTT*1~",
    "x12-855": f"BAK*00*AC*0047*20260301~{PO1}ACK*IA*1*EA*068*20260305~ACK*IR*1*EA~CTT*1~",
    "x12-810": "BIG*20260302*I1~IT1*1*2*EA*9.9~TXI*ST*1~TDS*1980~TXI*ST*2~SAC*A*C310***5~CTT*1~",
    "x12-856": f"{BSN}HL*1**S*1~HL*2*1*O*1~PRF*A~HL*3*2*P*1~MAN*GM*001~HL*4*3*I*0~LIN**VP*X~"
    "SN1**2*EA~HL*5*1*O*1~PRF*B~HL*6*5*I*0~LIN**VP*Y~SN1**3*EA~CTT*6~",
    "edifact-orders": "BGM+220+A?+1+9'DTM+137:202603011230:203'DTM+2:2026030120260305:718'"
    "NAD+BY+54::9'RFF+VA:DE1'LIN+1++40:EN'QTY+21:2.5:KGM'LOC+7+1'QTY+21:1'UNS+S'CNT+2:1'",
    "edifact-desadv": "BGM+351+D+9'DTM+137:20260301:102'RFF+ON:A'DTM+171:20260201:102'CPS+1'"
    "CPS+2+1'PAC+1++CT'PCI+33E'GIN+BJ+003'LIN+1++40:EN'QTY+12:2'CNT+2:1'",
    "edifact-invoic": "BGM+380+I+9'DTM+137:20260301:102'LIN+1'QTY+47:2'MOA+203:10'UNS+S'CNT+2:1'"
    "MOA+77:11.9'TAX+7+VAT+++:::19'MOA+124:1.9'",
}
INVOICE = {"number": "I1", "date": "2026-03-02", "total": "19.80"}


@cache
def rules(schema):
    if schema in BUILT_IN:
        return load_named(schema, {}).native
    return parse_message_schema(plain_yaml.load(schema))


def attempt(schema, text):
    delimiters = DELIMITERS[rules(schema).standard]
    segments = [parse_segment(each, delimiters) for each in text.split(delimiters.segment)[:-1]]
    return read_message(rules(schema), segments)


def read(schema, text=None):
    document, violations = attempt(schema, text or SAMPLES[schema])
    assert violations == []
    return document


def write(schema, document):
    delimiters = DELIMITERS[rules(schema).standard]
    segments = write_message(rules(schema), document)["segments"]
    return "".join(format_segment(each, delimiters, "") for each in segments)


@pytest.mark.parametrize("name", BUILT_IN)
def test_a_message_fits_the_shape_and_is_written_back_unchanged(name):
    document = read(name)
    assert load_named(name, {}).conform(document) == document
    assert write(name, document) == SAMPLES[name]


def test_fields_are_typed_and_everything_else_is_kept_where_it_occurs():
    order = read("x12-850")
    [line] = order["lines"]
    assert (order["number"], order["delivery_date"]) == ("0047", "2026-03-10")
    assert (line["price"], line["vendor_part"], line["description"]) == (9.9, "00417", "Bolt")
    assert (order["ship_to"]["id"], order["parties"][0]["role"]) == ("D1", "VN")
    assert order["other_elements"] == {"BEG": {"e7": "AC"}, "DTM_002": {"e3": "0800"}}
    assert line["other_elements"] == {"PO1": {"e6": "ZZ", "e7": "q"}}
    assert [each["tag"] for each in line["other_segments"]] == ["CUR"]
    assert not {"currency", "total"} & order.keys()


def test_implied_decimals_and_the_same_segment_in_two_sections():
    invoice = read("x12-810")
    assert (invoice["total"], invoice["charges"][0]["amount"]) == (19.8, 0.05)
    assert [each["taxes"][0]["amount"] for each in (invoice["lines"][0], invoice)] == [1, 2]


def test_edifact_dates_and_decimal_commas():
    order = read("edifact-orders", SAMPLES["edifact-orders"].replace("2.5", "2,5"))
    assert (order["date"], order["lines"][0]["quantity"]) == ("2026-03-01", 2.5)
    assert order["dates"] == [{"qualifier": "2", "value": "2026030120260305", "format": "718"}]
    assert "DTM+137:20260302:102'" in write("edifact-orders", order | {"date": "2026-03-02"})


def test_levels_follow_their_parent_numbers_in_any_order():
    text = f"{BSN}HL*1**S~HL*2*1*O~PRF*A~HL*3*1*O~PRF*B~HL*4*3*I~LIN**VP*Y~HL*5*2*I~LIN**VP*X~"
    orders = read("x12-856", text)["shipment"]["orders"]
    assert [each["items"][0]["vendor_part"] for each in orders] == ["X", "Y"]


def test_a_segment_of_an_item_is_not_taken_for_one_of_its_pack():
    text = f"{BSN}HL*1**S~HL*2*1*P~HL*3*2*I~MAN*GM*1~SN1**2*EA~"
    [pack] = read("x12-856", text)["shipment"]["packs"]
    [item] = pack["items"]
    assert (pack.get("sscc"), item["quantity"], len(item["other_segments"])) == (None, 2, 1)


def test_the_order_within_a_section_matters_only_to_a_strict_schema():
    text = f"{BEG}N1*ST*Depot~CUR*BY*EUR~{PO1}"
    assert read("x12-850", text)["currency"] == "EUR"
    _, violations = attempt("{extends: x12-850, strict: true}", f"{text}PID*F*08***a~CSH*N~")
    problems = [each.problem.name for each in violations]
    assert problems == ["OUT_OF_ORDER", "UNEXPECTED_ELEMENT", "UNEXPECTED_SEGMENT"]


@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        ("x12-850", BEG, "lines (PO1 at segment 3): expected the segment PO1, got nothing"),
        ("x12-850", BEG + BEG + PO1, "BEG at segment 3: expected at most 1"),
        ("x12-850", BEG.replace("0301", "0230") + PO1, "date (BEG05 at segment 2): expected a d"),
        ("x12-850", f"{BEG}{PO1}PO1*2*1,000*EA~", "lines[1].quantity (PO102 at segment 4)"),
        ("x12-850", f"{BEG}{PO1}CTT*2~", "expected 1, the number of PO1 segments, got '2'"),
        ("x12-850", f"{BEG}{PO1}CTT*2~{PO1}", "lines (PO1 at segment 5): expected a later"),
        ("x12-850", f"{BEG}N1*ST*A*92~{PO1}", "ship_to.id (N104 at segment 3): expected a value"),
        ("x12-810", "BIG*20260302*I1~TDS*19.80~", "2 implied decimal places, got '19.80'"),
        ("x12-856", f"{BSN}HL*1**S~HL*2*7*O~PRF*A~", "HL02 at segment 4: expected the number of"),
        ("x12-856", f"{BSN}HL*1**S~HL*2*1*Q~", "expected O or T or P or I under this parent"),
    ],
)
def test_a_violation_names_the_field_the_element_and_the_value(name, text, expected):
    _, [violation] = attempt(name, text)
    assert expected in str(violation)


def test_writing_adds_defaults_line_numbers_and_counts():
    line = {"quantity": "2", "unit": "EA", "upc": "012", "description": None}
    document = INVOICE | {"ship_to": {"id": 7}, "bill_to": {}, "lines": line, "line_count": 9}
    expected = "BIG*20260302*I1~N1*ST**92*7~IT1*1*2*EA***UP*012~TDS*1980~CTT*1~"
    assert write("x12-810", document) == expected


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ({"total": 1.005}, "total (TDS01): expected at most 2 decimal places, got '1.005'"),
        ({"total": 0.1 + 0.2}, "expected a rounded number"),
        ({"total": None}, "total (TDS01): expected a value"),
        ({"date": "2026-03-02T10:00:00"}, "date (BIG01): expected a date such as"),
        ({"number": ["A", "B"]}, "number (BIG02): expected a string"),
        ({"number": "A" * 23}, "expected at most 22 characters"),
        (
            {"lines": [{"quantty": 1}]},
            "lines[0].quantty: expected a field of the schema, such as q",
        ),
        ({"other_segments": [{"tag": "CSH", "after": "BEG"}]}, "after: expected one of BIG"),
        ({"other_elements": {"BEG": {"e7": "AC"}}}, "other_elements: expected strings by"),
    ],
)
def test_writing_neither_rounds_nor_drops(change, expected):
    with pytest.raises(UnwritableMessage, match=re.escape(expected)):
        write("x12-810", INVOICE | change)


def test_a_schema_changes_removes_and_adds_fields():
    schema = """
      extends: x12-850
      change:
        department: {required: true, when: {e1: "19"}}
        lines.vendor_item: null
        lines.vendor_part: {qualifier: VN}
      add:
        - {after: contract, fields: {flags: {at: e7, repeat: 3}}}
        - {after: freight, segment: CSH, fields: {backorder: e1}}
    """
    text = "BEG*00*SA*1**20260301**A^B~REF*19*7~CSH*N~PO1*1*2*EA***VN*X~CTT*1~"
    order = read(schema, text)
    assert (order["flags"], order["department"], order["backorder"]) == (["A", "B"], "7", "N")
    assert (order["lines"][0]["vendor_part"], write(schema, order)) == ("X", text)
    assert "expected the segment REF 19" in str(attempt(schema, BEG + PO1)[1][0])


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ("change: {lines.prise: {}}", "such as lines.price"),
        ("segments: [{segment: DTM, when: {e1: 002}}]", "put a code of digits in quotes"),
        ("segments: [{segment: DTM, repeat: true}]", "name: is required with `repeat`"),
        ("segments: [{use: currency}, {use: currency}]", "is already used"),
        ("segments: [{segment: N3, fields: {a: e1, b: e1}}]", "a holds the same element"),
        ("parts: {a: {segments: [{use: a}, {use: a}]}}, segments: [{use: a}]", "uses itself"),
    ],
)
def test_an_invalid_schema_is_refused(settings, expected):
    files = {"schemas/a.yaml": f"edi: {{extends: x12-850, {settings}}}".encode()}
    with pytest.raises(InvalidConfig, match=re.escape(expected)):
        load_named("a", files)


def test_the_format_reads_and_writes_with_a_schema():
    schema = load_named("x12-850", {})
    layout = read_layout("x12", None, schema)
    good = f"ST*850*0001~{BEG}{PO1}CTT*1~SE*5*0001~"
    bad = [f"ST*850*0002~{BEG}SE*3*0002~", f"ST*860*0003~{BEG}{PO1}SE*4*0003~"]
    options = ReadOptions("x12", layout=layout, schema=schema)
    order, *misfits = reading.read([x12(good + "".join(bad)).encode()], options)
    assert (order.value["edi"]["partner"], order.types["date"]) == ("ACME", "date")
    assert [each.mismatch["path"] for each in misfits] == ["lines", "edi.type"]
    assert [each.content.decode() for each in misfits] == bad
    assert writing.write(order.value, "x12", layout=layout, schema=schema).decode() == x12(good)
    with pytest.raises(InvalidConfig, match="is for x12, not for edifact"):
        read_layout("edifact", None, schema)
