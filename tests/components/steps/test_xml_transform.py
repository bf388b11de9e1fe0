"""`xml.transform` runs XSLT without access to files."""

import json

import pytest

from molecule.definition import package
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.components.builders import REGISTRY, a_context, a_document, a_step

TEXT = '<xsl:output method="text"/>'


def sheet(body, top=TEXT, version="3.0"):
    return (
        f'<xsl:stylesheet version="{version}" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">'
        f'{top}<xsl:template match="/">{body}</xsl:template></xsl:stylesheet>'
    )


def value_of(path):
    return f'<xsl:value-of select="{path}"/>'


def transform(xslt, xml="<a><b>1</b><b>2</b></a>", **fields):
    config = json.dumps({"type": "xml.transform", "xslt": xslt, **fields}, ensure_ascii=False)
    return a_step(config).component.process(a_document(xml), a_context()).document.value


def build(files):
    process = (
        "molecule: 2\nprocess: p\ntrigger: {type: manual}\n"
        "steps: [{id: t, type: xml.transform, xslt: schemas/t.xslt}]"
    )
    files |= {"processes/p.yaml": process.encode(), "environments/dev.yaml": b"environment: dev"}
    return package.build(files, "dev", REGISTRY)


@pytest.mark.parametrize(("version", "expected"), [("1.0", "1"), ("2.0", "1 2"), ("3.0", "1 2")])
def test_a_stylesheet_runs_as_its_own_version(version, expected):
    assert transform(sheet(value_of("//b"), version=version)) == expected


@pytest.mark.parametrize(
    ("top", "body", "expected"),
    [
        ("", f"<n>{value_of('a')}</n>", "<Body><n>&lt;i/&gt;</n></Body>"),
        (TEXT, value_of("a"), "<Body>&lt;i/></Body>"),
    ],
)
def test_a_template_inserts_the_output_only_if_it_is_markup(top, body, expected):
    xslt = {"type": "xml.transform", "xslt": sheet(body, top)}
    envelope = {"type": "message", "media_type": "text/xml", "value": "<Body>${[$][0]}</Body>"}
    document = a_document("<a>&lt;i/></a>")
    for step in (xslt, envelope):
        document = a_step(json.dumps(step)).component.process(document, a_context()).document
    assert document.value == expected


def test_parameters_keep_their_types_and_do_not_reach_the_next_document():
    top = "".join(f'<xsl:param name="{name}" select="count(//b)"/>' for name in "snbe")
    xslt = sheet(value_of("$s, $n + 0.2, not($b), $e"), TEXT + top)
    parameters = {"s": '"<é😀\'"', "n": "0.1", "b": "1 = 2", "e": '""'}
    assert transform(xslt, parameters=parameters) == "<é😀' 0.3 true "
    assert transform(xslt) == "2 2.2 false 2"


def test_any_encoding_becomes_utf8_and_an_external_dtd_is_ignored():
    xml = '<?xml version="1.0" encoding="latin1"?><!DOCTYPE a SYSTEM "a.dtd"><a>é</a>'
    xslt = sheet('<xsl:copy-of select="."/>', '<xsl:output encoding="ISO-8859-1"/>')
    assert transform(xslt, xml.encode("latin1")) == '<?xml version="1.0" encoding="UTF-8"?><a>é</a>'


@pytest.mark.parametrize("xml", ["", "<a>", "<a/>\0<b/>", b"\xff<", {"a": 1}])
def test_invalid_input_is_a_data_error(xml):
    with pytest.raises(StepError, match=r"^from: ") as raised:
        transform(sheet(""), xml)
    assert raised.value.error_class is ErrorClass.DATA


def test_a_terminating_message_is_in_the_error():
    with pytest.raises(StepError, match="no buyer"):
        transform(sheet('<xsl:message terminate="yes">no buyer</xsl:message>'))


def test_files_cannot_be_read(tmp_path):
    (file := tmp_path / "other.xml").write_text("<a>other</a>")
    for function in ("doc", "unparsed-text"):
        with pytest.raises(StepError, match="cannot read files"):
            transform(sheet(value_of(f"{function}('{file.as_uri()}')")))
    with pytest.raises(StepError, match=r"^from: "):
        transform(sheet(""), f'<!DOCTYPE a [<!ENTITY e SYSTEM "{file.as_uri()}">]><a>&e;</a>')


def test_an_endless_stylesheet_is_stopped_and_the_next_one_runs():
    call = '<xsl:call-template name="t"/>'
    with pytest.raises(StepError, match="time_max") as raised:
        transform(sheet(call, f'<xsl:template name="t">{call}</xsl:template>'), time_max="50ms")
    assert raised.value.error_class is ErrorClass.LIMIT
    assert transform(sheet("next")) == "next"


def test_a_version_contains_its_stylesheet():
    built = build({"schemas/t.xslt": sheet("ü").encode("utf-16")})
    process = package.open_package(built.versions[0].package, built.environment_settings, REGISTRY)
    step = process.definition.steps[0].component
    assert step.process(a_document("<a/>"), a_context()).document.value == "ü"


@pytest.mark.parametrize(
    ("body", "error"),
    [(value_of("a["), "XPST0003"), ('<xsl:result-document href="o"/>', "disabled"), ("", "folder")],
)
def test_lint_reports_an_unusable_stylesheet(body, error):
    (finding,) = build({"schemas/t.xslt": sheet(body).encode()} if body else {}).findings
    assert error in str(finding)


AMOUNTS = "<a><b>1250000</b><b>1.5</b><c>1E7</c></a>"


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        (value_of("sum(//b)"), "1250001.5"),
        (value_of("-//b * 1000000000000000000"), "-1250000000000000000000000"),
        (value_of("//b[2] div 100000000"), "0.000000015"),
        (value_of("concat('EUR, (', sum(//b), ')')"), "EUR, (1250001.5)"),
        (value_of("translate(sum(//b), '.', ',')"), "1250001,5"),
        (value_of("substring(sum(//b), 1, 3)") + value_of("string-length(//b * 1)"), "1257"),
        (value_of("//c") + value_of("//b[string() = concat(1, '.5')]"), "1E71.5"),
        (value_of("format-number(sum(//b), '#,##0.00')"), "1,250,001.50"),
        (value_of("1 div 0 > 1") + value_of("number('x')") + value_of("//none"), "trueNaN"),
        (f'<xsl:variable name="v" select="sum(//b)"/>{value_of("$v + 1")}', "1250002.5"),
        (value_of("concat(for $x in 1, $y in 2 return $x + $y, '!')"), "3!"),
    ],
)
def test_version_1_writes_numbers_without_an_exponent(body, expected):
    assert transform(sheet(body, version="1.0"), AMOUNTS) == expected


def test_version_1_writes_plain_numbers_in_attributes_and_in_its_short_form():
    copy = '<xsl:copy-of select="sum(//b)"/><xsl:copy-of select="//c"/>'
    expected = '<t n="{x} 1250001.5 }">1250001.5<c>1E7</c></t>'
    attribute = """n="{{x}} {sum(//b)} {'}'}" """
    namespace = 'xmlns:xsl="http://www.w3.org/1999/XSL/Transform"'
    for xslt in (
        '<?xml version="1.0" encoding="ISO-8859-1"?>'
        + sheet(f"<t {attribute}>{copy}</t>", "", "1.0"),
        f'<t {attribute} xsl:version="1.0" {namespace}>{copy}</t>',
    ):
        assert transform(xslt, AMOUNTS).endswith(expected)
    assert transform(sheet(value_of("sum(//b)"), version="2.0"), AMOUNTS) == "1.2500015E6"
