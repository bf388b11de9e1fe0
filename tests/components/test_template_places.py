"""A parser at the target reads back the text that a template's placeholder held."""

import csv
import io
import json
from html import escape
from html.parser import HTMLParser

import pytest
from lxml import etree

from molecule.config import Limits
from molecule.connectors.mail import mime
from molecule.data.rows.arrow_columns import as_arrow
from molecule.data.rows.row_batches import Rows
from molecule.expression.engine_factory import create_engine
from molecule.expression.errors import ExpressionError
from molecule.expression.template import compile_template
from molecule.formats.delimited.layout import CsvLayout
from molecule.formats.delimited.writing import format_csv, format_csv_rows
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.components.builders import a_context, a_document, a_step

TEXTS = ["CRP <b 5", "R&D", "R&amp;D", "a\"b'c\\", "]]></a>", "x\r\n\ty", '", "admin": "1', ""]
NAMES = [
    *("Ada Byron", "Byron, Ada", "other@example.org, Ada", 'a" <b@example.org>, "c', "a\\"),
    *("x), b@example.org, (y", "Team: b@example.org;", "<b@example.org>", "Ñu, Änne", "J. R."),
]
MAIL = {"type": "mail.send", "connection": "c", "from": "a@example.com", "subject": "s"}
POST = {"type": "http.request", "connection": "c", "method": "POST"}


def sent(step, **value):
    return a_step(json.dumps(step)).component.prepare(a_document(value), a_context()).body


def refusal(step, **value):
    with pytest.raises(StepError) as caught:
        sent(step, **value)
    assert caught.value.error_class is ErrorClass.DATA
    return caught.value.message


def html_of(template, **value):
    mail = sent({**MAIL, "to": "b@example.com", "html": template}, **value)
    return mime.parse(mail["content"])["html"].strip()


def contents(template, media_type, suffix, **value):
    """Yield what each step that has a body makes of a template."""
    headers = {"Content-Type": media_type}
    yield sent({**POST, "headers": headers, "body": template}, **value)["content"]
    pages = {**POST, "type": "http.paginate", "by": "link", "headers": headers, "body": template}
    yield sent(pages, **value)["value"].encode()
    file = {"type": "file.write", "connection": "c", "path": f"a.{suffix}", "content": template}
    yield sent(file, **value)["content"]
    as2 = {"type": "as2.send", "connection": "c", "content_type": media_type, "content": template}
    yield sent(as2, **value)["content"]
    document, context = a_document(value), a_context()
    respond = {"type": "respond", "headers": headers, "body": template}
    a_step(json.dumps(respond)).component.process(document, context)
    yield context.answers[0].body
    message = {"type": "message", "media_type": media_type, "value": template}
    yield a_step(json.dumps(message)).component.process(document, context).document.value.encode()


@pytest.mark.parametrize("field", ["to", "cc", "bcc", "reply_to", "from"])
@pytest.mark.parametrize("template", ["${name} <${mail}>", '"${name}" <${mail}>'])
def test_a_name_adds_no_address(field, template):
    for name in NAMES:
        step = {**MAIL, "to": "ada@example.com", field: template}
        mail = sent(step, name=name, mail="ada@example.com")
        assert mail["recipients"] == ["ada@example.com"]
        if field in ("to", "cc", "from"):
            expected = {"name": name, "address": "ada@example.com"}
            assert mime.parse(mail["content"])[field] in (expected, [expected])


@pytest.mark.parametrize("name", NAMES)
def test_a_name_in_a_list_or_a_comment_adds_no_address(name):
    listed = {**MAIL, "to": ["Dr. ${name} ${name} <a@example.com>"]}
    assert sent(listed, name=name)["recipients"] == ["a@example.com"]
    commented = {**MAIL, "to": "a@example.com (${name})"}
    if "," in name:  # Python's strict parser accepts no comma in a comment.
        assert "not a valid email address" in refusal(commented, name=name)
    else:
        assert sent(commented, name=name)["recipients"] == ["a@example.com"]


@pytest.mark.parametrize("template", ["Ada <${mail}>", "${mail}@example.com"])
def test_a_part_of_an_address_adds_no_address(template):
    message = refusal({**MAIL, "to": template}, mail="a@example.com>, <b@example.org")
    assert "one email address" in message


@pytest.mark.parametrize("template", ["${all}", "a@example.com; ${all}"])
def test_a_placeholder_that_is_a_whole_item_holds_addresses(template):
    mail = sent({**MAIL, "to": template}, all="A <a@example.com>, b@example.com")
    assert mail["recipients"] == ["a@example.com", "b@example.com"]


@pytest.mark.parametrize("text", TEXTS)
def test_xml_keeps_text(text):
    template = "<a b='${t}' c=\"${t}\"><!-- ${t} --><d>${t}</d><e><![CDATA[${t}]]></e>${t}</a>"
    for content in contents(template, "application/soap+xml; charset=utf-8", "xml", t=text):
        root = etree.fromstring(content)
        read = [root.get("b"), root.get("c"), root.findtext("d"), root[2].tail or ""]
        assert read == [text] * 4
        assert root.findtext("e") == text.replace("\r", "")


@pytest.mark.parametrize("text", TEXTS)
def test_json_keeps_text(text):
    template = '{"a": "\\"${t}", "n": ${n}, "all": ${$serialize([t])}, "ids": [${ids}]}'
    for content in contents(template, "application/json", "json", t=text, n="1.50", ids="1,2"):
        assert json.loads(content) == {"a": f'"{text}', "n": 1.5, "all": [text], "ids": [1, 2]}


@pytest.mark.parametrize("text", ["CRP <b 5", "R&amp;D", "\" onclick='x'"])
def test_html_keeps_text(text):
    template = '<style>p {}</style><p title="${t}" id=${t}>${t}</p>'
    pages = [one.decode() for one in contents(template, "text/html", "html", t=text)]
    for page in (html_of(template, t=text), *pages):
        parser, read = HTMLParser(), []
        parser.handle_data = read.append
        parser.handle_starttag = lambda _, attributes, read=read: read.extend(attributes)
        parser.feed(page)
        assert read == ["p {}", ("title", text), ("id", text), text]


@pytest.mark.parametrize(
    ("media_type", "body", "text", "problem"),
    [
        ("application/json", '{"n": ${t}}', '1, "admin": true', "double quotes"),
        ("text/html", "<a ${t}>", "onclick=y", "quoted attribute"),
        ("text/html", "<p>${absent}", "", "returned no value"),
        ("text/html", "<script>f('${t}')</script>", "');g('", "script"),
        ("text/xml", "<${t}/>", "a b='c'", "inside a tag"),
        ("text/xml", "<a>${t}</a>", "\x01", "XML does not allow"),
        ("text/html", "<ul>${'<li>' & t}</ul>", "a", "write ${$raw('<li>' & t)}"),
        ("text/html", "<table>${t}</table>", "<tr><td>1</td></tr>\n", "write ${$raw(t)}, and"),
        ("text/xml", "<Body>${t}</Body>", '<?xml version="1.0"?><a/>', "write ${$escape_html(t)}"),
    ],
)
def test_text_that_cannot_be_escaped_fails_its_record(media_type, body, text, problem):
    step = {**POST, "headers": {"content-type": media_type}, "body": body}
    assert problem in refusal(step, t=text)


@pytest.mark.parametrize(
    ("headers", "body", "expected"),
    [
        ({}, '<?xml version="1.0"?><a>${t}</a>', '<?xml version="1.0"?><a>"&lt;</a>'),
        ({}, '{"a": "${t}"}', '{"a": "\\"<"}'),
        ({}, "[${t}]", '["<]'),
        ({"Content-Type": "text/plain"}, '{"a": "${t}"}', '{"a": ""<"}'),
        ({"Content-Type": "application/json"}, "Hi ${t}", '"Hi \\"<"'),
    ],
)
def test_the_media_type_or_else_the_start_of_a_body_decides(headers, body, expected):
    assert sent({**POST, "headers": headers, "body": body}, t='"<')["content"] == expected.encode()


def test_a_published_message_is_escaped():
    step = a_step("""{type: nats.publish, connection: c, subject: s, content: '{"a": "${t}"}'}""")
    body = step.component.prepare(a_document({"t": '"'}), a_context()).body
    assert json.loads(body["content"]) == {"a": '"'}


@pytest.mark.parametrize(
    ("template", "expected"),
    [
        ("${t}", "<b>"),
        ("${t}\n", "<b>"),
        ("<p>${$raw(t)}${t}", "<p><b>&lt;b&gt;"),
        ("<p>${$escape_html(t)}", "<p>&lt;b&gt;"),
        ("<p>${ $raw('<i>' & $escape_html(t)) }", "<p><i>&lt;b&gt;"),
    ],
)
def test_markup_is_inserted_explicitly(template, expected):
    assert html_of(template, t="<b>") == expected


BY_HAND = """$replace($replace(t, "&", "&amp;"), "<", "&lt;")"""


@pytest.mark.parametrize("text", TEXTS)
def test_text_that_an_expression_has_escaped_is_escaped_once(text):
    body = f'<a b="${{{BY_HAND}}}">${{{BY_HAND}}}</a>'
    step = {**POST, "headers": {"Content-Type": "text/xml"}, "body": body}
    root = etree.fromstring(sent(step, t=text)["content"])
    assert [root.get("b"), root.text or ""] == [text] * 2

    body = r"""{"a": "${$replace($replace(t, "\\", "\\\\"), '"', '\\"')}"}"""
    assert json.loads(sent({**POST, "body": body}, t=text)["content"]) == {"a": text}


def test_a_name_that_an_expression_has_quoted_is_quoted_once():
    step = {**MAIL, "to": """${'"' & name & '"'} <a@example.com>"""}
    (address,) = mime.parse(sent(step, name="Byron, Ada")["content"])["to"]
    assert address["name"] == "Byron, Ada"


@pytest.mark.parametrize("text", ["<b>Ada</b>", "<script>f()</script>", "502: <p><b>x</b></p>"])
def test_a_tag_in_a_users_text_stays_text(text):
    assert html_of("<p><b>${t}</b></p>", t=text) == f"<p><b>{escape(text)}</b></p>"


@pytest.mark.parametrize("source", ["a ? $raw(a) : b", "$raw(a) & $raw(b)"])
def test_raw_encloses_a_whole_placeholder(source):
    with pytest.raises(ExpressionError):
        compile_template(f"<p>${{{source}}}", create_engine("test", Limits()))


def test_a_value_stays_in_its_header_parameter():
    headers = {"A": 'attachment; filename="${t}"', "B": "${t}", "C": "Bearer ${t}"}
    text = 'a"; b="\\'
    assert sent({**POST, "headers": headers}, t=text)["headers"] == {
        "A": 'attachment; filename="a\\"; b=\\"\\\\"',
        "B": text,
        "C": f"Bearer {text}",
        "Content-Type": "application/json",
    }
    assert "add a parameter" in refusal({**POST, "headers": {"Cookie": "a=${t}"}}, t="1; admin=1")


@pytest.mark.parametrize("id_", ["", " ", None])
@pytest.mark.parametrize(
    "step",
    [
        {**POST, "path": "/a/${id}"},
        {**POST, "path": "/a/${id}/b"},
        {**POST, "path": "/a/${id}.json"},
        {**POST, "path": "/a/${id}${id}?b=1"},
        {**POST, "path": "/a/${id}", "encode_path": False},
        {
            "type": "http.download",
            "url": "https://example.com/${id}",
            "to_connection": "f",
            "to": "a",
        },
        {"type": "file.list", "path": "${id}"},
        {"type": "file.read", "path": "a/${id}/b.csv"},
        {"type": "file.write", "path": "a/${id}.csv"},
        {"type": "file.move", "path": "a", "to": "b/${id}"},
        {"type": "file.delete", "path": "a/${id}/b"},
        {"type": "object.list", "path": "a/${id}"},
        {"type": "object.get", "path": "a/${id}/b"},
        {"type": "object.put", "path": "a/${id}/b"},
        {"type": "object.delete", "path": "a/${id}/b"},
    ],
)
def test_an_empty_value_does_not_name_another_resource(step, id_):
    message = refusal({"connection": "c", **step}, id=id_)
    assert "correct the record" in message
    assert '""' not in message


@pytest.mark.parametrize(
    ("path", "expected"),
    [("/a${id}", "/a"), ("/${id}a", "/a"), ("/a?b=/${id}", "/a?b=/"), ("/a/${$raw(id)}", "/a/")],
)
def test_an_empty_value_that_leaves_no_segment_empty_is_sent(path, expected):
    assert sent({**POST, "path": path}, id="")["path"] == expected


@pytest.mark.parametrize("form", ["rows", "columns", "arrow"])
def test_a_csv_cell_is_no_formula_and_numbers_stay(form):
    run = ["+A1", "-A1&B1", "+1+1", "-$A$1", "+A:A", "@a1", "-2*3", "=1"]
    kept = ["+49 30 1234", "+1 (555) 010-0100", "-5", "-1,5", "-1E+5", "-5 EUR", "-", "+++"]
    kept += ["- item", "+05:30", "@ann", "1;-2", "a,=1+1", "-10%", "+/-"]
    cases = {text: f"'{text}" for text in run} | {text: text for text in kept}
    cases |= {"a;=1+1": "a;'=1+1", "a\t+A1;b": "a\t'+A1;b"}
    layout = CsvLayout(has_header=False)
    for text, expected in cases.items():
        rows = Rows.of_values([{"a": text}] * 128)
        if form == "arrow":
            rows = rows.with_columns({"a": as_arrow(rows.fields()["a"])})
        if form == "rows":
            written = format_csv(["a"], [{"a": text}], layout)
        else:
            written = format_csv_rows(["a"], rows, layout)
        assert next(csv.reader(io.StringIO(written))) == [expected]
