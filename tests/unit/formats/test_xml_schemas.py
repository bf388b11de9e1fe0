"""XML with a schema from an XSD or from samples."""

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from molecule.design.schemas.importing import import_files
from molecule.design.schemas.inputs import ImportRequest
from molecule.formats.records import UnreadableInput
from molecule.formats.schemas.json_schema import Schema
from molecule.model.errors import StepError
from molecule.model.types.field_types import unnest
from tests.fakes.schema_files import named, read_with, write_with

ORDER = """<sequence>
  <element name="At" type="dateTime" minOccurs="0"/>
  <choice><element name="Name" type="string"/><element name="Code" type="token"/></choice>
  <element name="Line" minOccurs="0" maxOccurs="unbounded"><complexType><sequence>
    <element name="Sku" type="string"/><element name="Price" type="t:Amount"/>
  </sequence></complexType></element>
</sequence><attribute name="id" type="positiveInteger"/>"""
LINE = '<Line><Sku>00417</Sku><Price currency="EUR">9.90</Price></Line>'
LINE_VALUE = {"Sku": "00417", "Price": 9.9, "Price_currency": "EUR"}


def xsd(content: str = ORDER, element: str = "Order") -> Schema:
    return named(
        f"{{xsd: a.xsd, element: {element}}}",
        f"""<schema xmlns="http://www.w3.org/2001/XMLSchema" xmlns:t="urn:t" targetNamespace="urn:t"
            elementFormDefault="qualified">
          <element name="Order"><complexType>{content}</complexType></element>
          <simpleType name="Money">
            <restriction base="decimal"><fractionDigits value="2"/></restriction></simpleType>
          <complexType name="Amount"><simpleContent><extension base="t:Money">
            <attribute name="currency" use="required"/></extension></simpleContent></complexType>
          <complexType name="Party"/>
          <complexType name="Firm"><complexContent><extension base="t:Party">
            <attribute name="size" type="int"/></extension></complexContent></complexType>
          <element name="Head" type="int" abstract="true"/>
          <element name="Member" type="int" substitutionGroup="t:Head"/>
        </schema>""",
    )


def order(content: str, attributes: str = "") -> bytes:
    declaration = '<?xml version="1.0" encoding="utf-8"?>'
    return f'{declaration}\n<Order xmlns="urn:t"{attributes}>{content}</Order>\n'.encode()


@pytest.mark.parametrize("lines", [0, 1, 2])
def test_text_is_the_value_and_a_repeating_element_is_a_list(lines: int) -> None:
    content = order(f"<Name>A &amp; &lt;B&gt;</Name>{LINE * lines}", ' id="7"')
    value = {"Line": [LINE_VALUE] * lines, "Name": "A & <B>", "_id": 7}
    (record,) = read_with(content, "xml", xsd())
    assert record.value == value
    assert not lines or unnest(record.types["Line"])["Price"] == "numeric(38,2)"
    assert write_with(value, "xml", xsd()) == content


@pytest.mark.parametrize(("zone", "declared"), [("", "timestamp"), ("+01:00", "timestamptz")])
def test_the_type_of_a_time_follows_its_zone(zone: str, declared: str) -> None:
    (record,) = read_with(order(f"<At>2025-01-02T03:04:05{zone}</At><Name/>"), "xml", xsd())
    assert (record.value["At"], record.types["At"]) == (f"2025-01-02T03:04:05{zone}", declared)


A, B = '<element name="A" type="int"/>', '<element name="B" type="int"/>'
XSI = 'xmlns:i="http://www.w3.org/2001/XMLSchema-instance"'


@pytest.mark.parametrize(
    ("model", "content", "value"),
    [
        (f'<choice maxOccurs="9">{A}{B}</choice>', "<A>1</A><B>2</B><A>3</A>",
         {"group": [{"A": 1}, {"B": 2}, {"A": 3}]}),
        (f'<sequence maxOccurs="9">{A}{B}</sequence>', "<A>1</A><B>2</B>" * 2,
         {"group": [{"A": 1, "B": 2}] * 2}),
        (f'<sequence maxOccurs="9">{A}</sequence>', "<A>1</A>", {"A": [1]}),
        (A + B + A, "<A>1</A><B>2</B><A>3</A>", {"A": 1, "B": 2, "A__1": 3}),
        (f"<choice>{A}<sequence>{B}{A}</sequence></choice>", "<B>2</B><A>1</A>", {"A": 1, "B": 2}),
        ('<element ref="t:Head"/>', "<Member>1</Member>", {"Member": 1}),
        ('<element name="A" type="int" nillable="true"/>', f'<A {XSI} i:nil="true"/>', {"A": None}),
        ('<element name="A" type="int" form="unqualified"/>', '<A xmlns="">1</A>', {"A": 1}),
        ('<element name="A" type="t:Party"/>', f'<A {XSI} i:type="Firm" size="3"/>',
         {"A": {"_size": 3, "_xsi_type": "Firm"}}),
        ('<element name="A" type="t:Amount" maxOccurs="2"/>', '<A currency="EUR">1</A>',
         {"A": [{"_": 1, "_currency": "EUR"}]}),
        ('<any processContents="skip"/>', '<x xmlns="urn:x"/>', {"any": '<x xmlns="urn:x"/>'}),
        ('<element name="A"/>', "<A>a<b/></A>", {"A": {"xml": '<A xmlns="urn:t">a<b/></A>'}}),
    ],
)  # fmt: skip
def test_content_models_are_read_and_written(model: str, content: str, value: Any) -> None:
    schema = xsd(f"<sequence>{model}</sequence>")
    for document in (order(content), write_with(value, "xml", schema)):
        assert [record.value for record in read_with(document, "xml", schema)] == [value]


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (order("<Name/>" + LINE + LINE.replace("9.90", "x")), "Line[1].Price: expected a number"),
        (order("<Name/><Code>1</Code>"), "Code: expected what the XSD allows"),
        (order("<Name/><Name/>"), "Name: expected text, got a list of 2 items"),
        (order("<Nmae/>"), "Nmae: expected no field of this name (did you mean Name?)"),
        (order("<Name/>stray"), "_: expected no field of this name"),
        (
            order("<Name/>").replace(b"urn:t", b"urn:v2"),
            '$: expected the namespace urn:t, got "urn:v2"',
        ),
    ],
)
def test_a_document_that_does_not_fit_is_kept(content: bytes, reason: str) -> None:
    (record,) = read_with(content, "xml", xsd())
    assert record.reason.startswith(reason)
    assert record.content == content.splitlines()[1]


def test_concurrent_readers_get_their_own_errors() -> None:
    schema, contents = xsd(), [order("<Name/>"), order("<Name/><Code>1</Code>")] * 20
    with ThreadPoolExecutor(4) as threads:
        results = list(threads.map(lambda one: read_with(one, "xml", schema), contents))
    assert results == [read_with(one, "xml", schema) for one in contents]


def test_another_document_is_unreadable() -> None:
    with pytest.raises(UnreadableInput, match=r"record \(Order\); the file has Invoice"):
        read_with(b"<Invoice/>", "xml", xsd())


@pytest.mark.parametrize("value", [{}, {"Name": "A", "Code": "B"}, {"Name": "\0"}])
def test_nothing_invalid_is_written(value: Any) -> None:
    with pytest.raises(StepError, match=r"Name|Code"):
        write_with(value, "xml", xsd())


@pytest.mark.parametrize(
    ("element", "layout"),
    [("Order/Line", None), ("Order", {"record": "Line"}), ("Order", {"record": "Order/Line"})],
)
def test_an_inner_element_can_be_the_record(element: str, layout: Any) -> None:
    content = order("<Name/>\n" + LINE.replace("9.90", "x") + LINE)
    bad, good = read_with(content, "xml", xsd(element=element), layout)
    assert (bad.line, bad.mismatch["path"], good.value) == (3, "Price", LINE_VALUE)


def test_a_schema_from_a_sample_with_one_line_reads_and_writes_two() -> None:
    head, prefix = "<p:Name>Ann</p:Name>", ' xmlns:p="urn:p" id="007"'
    files = {"schemas/a.xml": order(head + LINE, prefix)}
    schema = import_files(ImportRequest("order", list(files), files, lists=["Line"])).schema
    content = order(head + LINE.replace("9.90", "9.9") * 2, prefix)
    (record,) = read_with(content, "xml", schema)
    assert record.value == {"_id": "007", "Name": "Ann", "Line": [LINE_VALUE] * 2}
    assert write_with(record.value, "xml", schema) == content
