"""XML Schema's features in both directions. libxml2 validates each request independently."""

import json
from typing import NamedTuple

import pytest
from lxml import etree

from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.types.exact_number import ExactNumber, SpelledFloat
from tests.connectors.soap.builders import NAMESPACES, a_schema, an_echo, received, reply_to, sent

XSI_TYPE = "{http://www.w3.org/2001/XMLSchema-instance}type"
MANY = 'minOccurs="0" maxOccurs="unbounded"'
OPTIONAL = 'minOccurs="0"'
NILLABLE = 'minOccurs="0" nillable="true"'


def element(name, type_="string", options=""):
    return f'<element name="{name}" type="{type_}" {options}/>'


def sequence(*particles):
    return f"<sequence>{''.join(particles)}</sequence>"


def derived(name, base, body, how="extension", content="complexContent"):
    return (
        f'<complexType name="{name}"><{content}><{how} base="{base}">{body}</{how}></{content}>'
        "</complexType>"
    )


TYPES = "".join(
    (
        '<complexType name="Entry" abstract="true">',
        sequence(element("note", options=OPTIONAL)),
        '<attribute name="id" type="int"/></complexType>',
        derived("Item", "t:Entry", sequence(f'<element ref="t:label" {MANY}/>')),
        derived("Label", "t:Item", '<attribute name="scheme" type="string"/>'),
        derived("Bare", "t:Item", '<attribute name="id" use="prohibited"/>', "restriction"),
        element("label", "t:Label"),
        derived("Amount", "decimal", '<attribute name="unit"/>', content="simpleContent"),
        derived(
            "Price", "t:Amount", '<attribute name="net" type="boolean"/>', content="simpleContent"
        ),
        derived("Tip", "t:Price", '<maxInclusive value="9"/>', "restriction", "simpleContent"),
        '<element name="part" abstract="true"/>',
        element("count", "int", 'substitutionGroup="t:part"'),
        '<element name="total" substitutionGroup="t:count"/>',
        element("item", "t:Item", 'substitutionGroup="t:part"'),
        f'<group name="Pair">{sequence(element("k"), element("v", "int", OPTIONAL))}</group>',
        '<attributeGroup name="Inner"><attribute name="on" type="boolean"/></attributeGroup>',
        '<attributeGroup name="Outer"><attributeGroup ref="t:Inner"/>',
        '<attribute name="rank" type="int" default="3"/></attributeGroup>',
        '<simpleType name="Size"><union memberTypes="date int boolean token"/></simpleType>',
        '<simpleType name="Sizes"><list itemType="t:Size"/></simpleType>',
        '<simpleType name="Zip"><restriction base="string"><pattern value="\\d{5}"/>',
        '</restriction></simpleType><simpleType name="Code"><union memberTypes="t:Zip int"/>',
        '</simpleType><complexType name="Prose" mixed="true">',
        f"<choice {MANY}>{element('b')}{element('n', 'int')}</choice></complexType>",
        '<complexType name="Form" mixed="true">',
        f"<all>{element('a')}{element('b')}</all></complexType>",
        '<complexType name="Marker"/>',
    )
)


class Case(NamedTuple):
    content: str
    xml: str
    value: dict
    attributes: str = ""


CASES = {
    "recursive extension": Case(
        sequence(element("x", "t:Item")),
        '<x id="1"><label id="2" scheme="s"><note>n</note><label id="3"/></label></x>',
        {
            "x": {
                "id": 1,
                "note": None,
                "label": [
                    {
                        "id": 2,
                        "scheme": "s",
                        "note": "n",
                        "label": [{"id": 3, "scheme": None, "note": None, "label": []}],
                    }
                ],
            }
        },
    ),
    "xsi:type selects an extension or a restriction": Case(
        sequence(element("x", "t:Entry", MANY)),
        '<x xsi:type="Label" scheme="s"/><x xsi:type="t:Bare"/>',
        {
            "x": [
                {"_type": "Label", "id": None, "scheme": "s", "note": None, "label": []},
                {"_type": "Bare"},
            ]
        },
    ),
    "simple content at depth": Case(
        sequence(element("x", "t:Tip"), element("y", "decimal")),
        '<x unit="EUR" net="false">1.50</x><y xsi:type="t:Amount" unit="kg">2</y>',
        {
            "x": {"_value_1": "1.50", "unit": "EUR", "net": False},
            "y": {"_type": "Amount", "_value_1": "2", "unit": "kg"},
        },
    ),
    "substitution groups keep their order": Case(
        sequence(f'<element ref="t:part" {MANY}/>'),
        '<total>2</total><item id="1"/><count>0</count>',
        {
            "part": [
                {"_element": "total", "_value_1": 2},
                {"_element": "item", "id": 1, "note": None, "label": []},
                {"_element": "count", "_value_1": 0},
            ]
        },
    ),
    "groups and attribute groups": Case(
        sequence('<group ref="t:Pair"/>') + '<attributeGroup ref="t:Outer"/>',
        "<k>a</k><v>1</v>",
        {"k": "a", "v": 1, "on": True, "rank": 4},
        'on="true" rank="4"',
    ),
    "repeated groups": Case(
        sequence(
            f'<group ref="t:Pair" {MANY}/>',
            f"<choice {MANY}>{element('a', 'int')}{element('b', 'boolean')}</choice>",
        ),
        "<k>a</k><k>b</k><v>2</v><a>0</a><b>false</b><a>1</a>",
        {
            "_value_1": [{"k": "a", "v": None}, {"k": "b", "v": 2}],
            "_value_2": [{"a": 0}, {"b": False}, {"a": 1}],
        },
    ),
    "branches that share an element": Case(
        f"<choice>{sequence(element('a'), element('z'))}{sequence(element('b'), element('z'))}"
        "</choice>",
        "<b>1</b><z>2</z>",
        {"a": None, "b": "1", "z": "2"},
    ),
    "names that collide": Case(
        sequence(element("a"), element("b"), element("a")) + '<attribute name="b"/>',
        "<a>1</a><b>2</b><a>3</a>",
        {"a": "1", "b": "2", "a__1": "3", "attr__b": "4"},
        'b="4"',
    ),
    "an empty branch": Case(
        f"<choice>{element('yes', 't:Marker')}{element('no', 't:Marker')}</choice>",
        "<no/>",
        {"yes": None, "no": {}},
    ),
    "lists and unions": Case(
        sequence(element("x", "t:Sizes"), element("y", "t:Code", MANY))
        + '<attribute name="z" type="t:Sizes"/>',
        "<x>7 true XL 2026-03-01</x><y>01234</y><y>12</y>",
        {"x": [7, True, "XL", "2026-03-01"], "y": ["01234", 12], "z": [1, 2]},
        'z="1 2"',
    ),
    "wildcards": Case(
        sequence(f'<any processContents="lax" {MANY}/>') + '<anyAttribute processContents="lax"/>',
        '<count>1</count><other xsi:type="xs:int">2</other>',
        {
            "_value_1": [
                {"_element": "count", "_value_1": 1},
                {"_element": "{urn:t}other", "_type": "int", "_value_1": 2},
            ],
            "_attr_1": {"{urn:o}a": "b"},
        },
        'xmlns:o="urn:o" o:a="b"',
    ),
    "anyType": Case(
        sequence(element("x", "anyType", MANY)),
        '<x>a</x><x xsi:type="xs:int">5</x><x xsi:type="t:Bare"/>',
        {"x": ["a", 5, {"_type": "Bare"}], "_attributes": {"x[2]/@xsi:type": "int"}},
    ),
    "mixed content": Case(
        sequence(element("x", "t:Prose"), element("y", "t:Form")),
        "<x>Take <n>2</n> <b>daily</b>.</x><y><b>1</b> before <a>2</a></y>",
        {
            "x": {"_value_1": [{"n": 2}, {"b": "daily"}], "_text": ["Take ", " ", "."]},
            "y": {"b": "1", "a": "2", "_order": ["b", "a"], "_text": ["", " before ", ""]},
        },
    ),
    "nil, empty and absent": Case(
        sequence(
            *(element(name, options=NILLABLE) for name in "abc"),
            element("d", "t:Item", NILLABLE),
            element("e", "t:Amount", NILLABLE),
            element("f", "int", f'{MANY} nillable="true"'),
        ),
        '<a xsi:nil="true"/><b/><d xsi:nil="true"/><e xsi:nil="true" unit="kg"/>'
        '<f>1</f><f xsi:nil="true"/>',
        {
            "a": None,
            "b": "",
            "c": None,
            "d": None,
            "f": [1, None],
            "_absent": ["c"],
            "e": {"_nil": True, "_value_1": None, "unit": "kg"},
        },
    ),
}


def outline(node):
    """An element's content, without regard to prefixes."""
    attributes = dict(node.attrib)
    if XSI_TYPE in attributes:
        prefix, _, name = attributes[XSI_TYPE].rpartition(":")
        attributes[XSI_TYPE] = node.nsmap[prefix or None], name
    return node.tag, attributes, node.text or "", [(outline(one), one.tail or "") for one in node]


def parsed(children, attributes=""):
    return outline(etree.fromstring(f"<R {NAMESPACES} {attributes}>{children}</R>"))


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_a_response_is_decoded_completely(case):
    value = received(an_echo(a_schema(case.content, TYPES)), case.xml, case.attributes)
    assert json.dumps(value, sort_keys=True) == json.dumps(case.value, sort_keys=True)


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_the_same_value_is_sent_as_the_same_valid_xml(case):
    schema = a_schema(case.content, TYPES)
    request = sent(an_echo(schema), case.value)
    assert outline(request) == parsed(case.xml, case.attributes)
    etree.XMLSchema(etree.fromstring(schema)).assertValid(request)


@pytest.mark.parametrize(
    ("type_", "text", "value"),
    [
        ("boolean", " 1 ", True),
        ("boolean", "yes", "yes"),
        ("int", "+007", 7),
        ("int", "many", "many"),
        ("integer", "1" + "0" * 30, ExactNumber("1" + "0" * 30)),
        ("double", "1E3", SpelledFloat("1e3")),
        ("float", "-INF", "-INF"),
        ("decimal", "+.50", "0.50"),
        ("date", "2026-03-01+02:00", "2026-03-01+02:00"),
        ("dateTime", "2026-03-01T08:00:00.5Z", "2026-03-01T08:00:00.500000+00:00"),
        ("dateTime", "2026-03-01T08:00:00.1234567", "2026-03-01T08:00:00.1234567"),
        ("gMonthDay", "--03-01", "--03-01"),
        ("base64Binary", "YW Jj\n", "YWJj"),
        ("QName", "xs:int", "{http://www.w3.org/2001/XMLSchema}int"),
        ("string", " a<!-- b --> c ", " a c "),
    ],
)
def test_values_are_converted_without_loss(type_, text, value):
    step = an_echo(a_schema(sequence(element("x", type_))))
    result = received(step, f"<x>{text}</x>")["x"]
    assert (result, type(result)) == (value, type(value))


def test_a_qname_is_sent_with_a_declared_prefix():
    [node] = sent(an_echo(a_schema(sequence(element("x", "QName")))), {"x": "{urn:o}a"})
    prefix, name = node.text.split(":")
    assert (node.nsmap[prefix], name) == ("urn:o", "a")


def test_undeclared_content_is_kept_reported_and_can_be_sent_again():
    step = an_echo(a_schema(sequence(element("a", "int"), element("b", "t:Item")), TYPES))
    xml = '<a unit="kg">1</a>stray<b xsi:type="t:Newer"/><a>2</a><new xsi:type="xs:int">3</new>'
    reply = reply_to(step, f'<R colour="red">{xml}</R>')
    [value] = reply.values
    assert (value["a"], value["b"]["_type"]) == (1, "{urn:t}Newer")
    assert value["_attributes"] == {"@colour": "red", "a/@unit": "kg"}
    assert [etree.fromstring(one).text for one in value["_unknown"]] == ["2", "3"]
    assert reply.detail.endswith("does not declare: @unit, @colour, a, new")
    assert outline(sent(step, value)) == parsed(xml, 'colour="red"')


def test_elements_are_found_out_of_order_and_without_their_namespace():
    step = an_echo(a_schema(sequence(element("a", "int", MANY), element("b"), element("c"))))
    xml = '<a>1</a><c>x</c><a>2</a><b xmlns="">y</b>'
    assert received(step, xml) == {"a": [1, 2], "b": "y", "c": "x"}


def test_further_body_elements_and_undeclared_headers_are_kept():
    step = an_echo(a_schema(sequence(element("a"))), "body: {a: b}, response: full")
    [value] = reply_to(step, "<R><a>1</a></R><Warning>w</Warning>", "<Page>2</Page>").values
    kept = [*value["body"]["_unknown"], *value["headers"]["_unknown"]]
    assert [etree.fromstring(one).text for one in kept] == ["w", "2"]


def test_a_wildcard_keeps_an_undeclared_element_as_xml():
    step = an_echo(a_schema(sequence('<any namespace="##other"/>', element("a"))))
    xml = '<o xmlns="urn:o" k="v">x<p/>y</o><a>1</a>'
    assert outline(sent(step, received(step, xml))) == parsed(xml)


def test_a_declared_fault_is_typed_and_complete():
    step = an_echo(a_schema(sequence(element("a", "int", MANY)) + '<attribute name="b"/>'))
    fault = '<faultcode xmlns="">s:Server</faultcode><detail><R b="c"><a>1</a></R></detail>'
    with pytest.raises(StepError) as raised:
        reply_to(step, f"<s:Fault>{fault}</s:Fault>", status=500)
    fields = raised.value.facts["response"]["fault"]
    assert fields["value"] == {"a": [1], "b": "c"}
    assert '<R b="c"><a>1</a></R>' in fields["xml"]


@pytest.mark.parametrize(
    ("option", "value", "xml"),
    [
        ("", {"phone": None}, '<phone xsi:nil="true"/>'),
        ("", {"name": None}, ""),
        ("", {}, ""),
        (", nulls: omit", {"phone": None}, ""),
    ],
)
def test_null_clears_a_nillable_element(option, value, xml):
    content = sequence(element("name", options=OPTIONAL), element("phone", options=NILLABLE))
    step = an_echo(a_schema(content), f'body: "${{$}}"{option}')
    assert outline(sent(step, value)) == parsed(xml)


@pytest.mark.parametrize(
    ("option", "value"),
    [("as_null", {"a": None, "b": None}), ("keep", {"a": "", "b": {"_value_1": []}})],
)
def test_empty_elements(option, value):
    schema = a_schema(sequence(element("a"), element("b", "t:Prose")), TYPES)
    assert (
        received(an_echo(schema, f'body: "${{$}}", empty_elements: {option}'), "<a/><b/>") == value
    )


POLYMORPHIC = a_schema(
    sequence(
        element("x", "t:Entry", OPTIONAL),
        element("y", "t:Item", NILLABLE),
        f'<element ref="t:part" {OPTIONAL}/>',
        element("z", "t:Sizes", OPTIONAL),
        f'<any namespace="##other" {OPTIONAL}/>',
    ),
    TYPES,
)


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ({"x": {}}, "body.x: set _type to one of: Item, Label, Bare"),
        ({"x": {"_type": "Amount"}}, "body.x: set _type to one of: Item, Label, Bare"),
        ({"x": {"_type": "Bare", "id": 1}}, "body.x: unknown field id"),
        ({"y": {"scheme": "s"}}, "add _type: Label"),
        ({"y": {"_nil": True, "note": "n"}}, "can have only attributes"),
        ({"part": 1}, "body.part: set _element to one of: count, item, total"),
        ({"count": 1}, "write it as part: {_element: count, ...}"),
        ({"z": ["a b"]}, "body.z: the items of this list cannot be empty or contain spaces"),
        ({"_value_1": "text"}, "body._value_1: must be an XML element in a string"),
    ],
)
def test_input_errors_name_the_fix(value, message):
    with pytest.raises(StepError) as raised:
        sent(an_echo(POLYMORPHIC), value)
    assert raised.value.error_class is ErrorClass.DATA
    assert message in raised.value.message


def test_lint_accepts_derived_types_substitutes_and_nil_as_literals():
    body = "{x: {_type: Label, scheme: s}, y: null, part: {_element: count, _value_1: 1}}"
    xml = '<x xsi:type="Label" scheme="s"/><y xsi:nil="true"/><count>1</count>'
    assert outline(sent(an_echo(POLYMORPHIC, f"body: {body}"), {})) == parsed(xml)


def test_a_schema_without_a_namespace_can_be_redefined_and_declare_entities():
    base = (
        '<!DOCTYPE schema SYSTEM "XMLSchema.dtd" [<!ENTITY kind "int"><!ENTITY % unused "">]>'
        '<schema xmlns="http://www.w3.org/2001/XMLSchema" elementFormDefault="qualified">'
        f'<complexType name="T">{sequence(element("a", "&kind;"))}</complexType></schema>'
    )
    extension = derived("T", "t:T", sequence(element("b", "t:T", OPTIONAL)))
    redefine = f'<redefine schemaLocation="base">{extension}</redefine>'
    step = an_echo(a_schema(sequence(element("x", "t:T")), redefine), base=base)
    value = received(step, "<x><a>1</a><b><a>2</a></b></x>")
    assert value == {"x": {"a": 1, "b": {"a": 2, "b": None}}}


@pytest.mark.parametrize(
    ("definitions", "message"),
    [("", "the type {urn:t}T is not defined"), (derived("T", "t:T", ""), "circular definition")],
)
def test_a_broken_type_is_reported_by_the_import(definitions, message):
    with pytest.raises(InvalidConfig, match=message):
        an_echo(a_schema(sequence(element("x", "t:T")), definitions))
