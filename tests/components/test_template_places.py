"""A parser at the target reads back the text that a template's placeholder held."""

import csv
import io
import json
from html import escape
from html.parser import HTMLParser
from urllib.parse import parse_qsl, unquote, urlsplit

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
        ("${$raw(t)}", "<b>"),
        ("${$escape_html(t)}\n", "&lt;b&gt;"),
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
    kept += ["+++123/4567/89012+++", "-ve (culture)", "- take 2 (morning)"]
    run += ["-SUM(1)", '+HYPERLINK ("a")', "+1+(2)", "-f (g(1))"]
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


def built(template, **value):
    step = a_step(json.dumps({"type": "message", "value": template}))
    return step.component.process(a_document(value), a_context()).document


def sent_after(document, step):
    return a_step(json.dumps(step)).component.prepare(document, a_context()).body


@pytest.mark.parametrize(
    ("template", "placeholder"),
    [("<p>Dear ${t}</p>", "${$}"), ({"body": "<p>Dear ${t}</p>"}, "${body}\n")],
)
def test_a_message_that_is_written_as_html_reaches_a_mail_escaped(template, placeholder):
    mail = {**MAIL, "to": "b@example.com", "html": placeholder}
    content = sent_after(built(template, t="R&D <b>x</b>"), mail)["content"]
    assert mime.parse(content)["html"].strip() == "<p>Dear R&amp;D &lt;b&gt;x&lt;/b&gt;</p>"


@pytest.mark.parametrize("text", TEXTS)
def test_the_literal_text_of_a_string_shows_its_syntax(text):
    xml = sent_after(built("<s:a xmlns:s='x'>${t}</s:a>", t=text), POST)["content"]
    assert (etree.fromstring(xml).text or "") == text
    as_json = {**POST, "headers": {"Content-Type": "application/json"}}
    assert json.loads(sent_after(built('{"n": "${t}"}', t=text), as_json)["content"]) == {"n": text}
    for body in ({"content": '<p id="a">${t}</p>'}, r'{"content": "<p id=\"a\">${t}</p>"}'):
        content = sent({**POST, "body": body}, t=text)["content"]
        assert json.loads(content) == {"content": f'<p id="a">{escape(text)}</p>'}
    query = built('query { user(name: "${t}") { id } }', t=text).value
    assert query == f"query {{ user(name: {json.dumps(text)}) {{ id }} }}"


@pytest.mark.parametrize("template", ["Ada <${t}>", "<${t}|link>", "a < ${t} > b", "le '${t}'"])
def test_text_without_a_syntax_is_not_escaped(template):
    assert built(template, t="&'").value == template.replace("${t}", "&'")


def test_the_text_of_a_mail_is_not_escaped():
    mail = sent({**MAIL, "to": "b@example.com", "text": "<p>${t}</p>"}, t="R&D")
    assert mime.parse(mail["content"])["text"].strip() == "<p>R&D</p>"


def test_a_mail_whose_html_is_one_placeholder_sends_no_unknown_tags():
    page = "<html><p>Hi</p></html>"
    assert [html_of("${t}", t=one) for one in ("a < b", page)] == ["a &lt; b", page]
    for template in ("${t}", "${t}\n", '${$join(["<html>", t, "</html>"])}'):
        step = {**MAIL, "to": "b@example.com", "html": template}
        assert "write ${$raw(" in refusal(step, t="A <b>x</b>")


FORM = {**POST, "headers": {"Content-Type": "application/x-www-form-urlencoded"}}


@pytest.mark.parametrize("placeholder", ["t", "$encodeUrlComponent(t)"])
@pytest.mark.parametrize("text", ["a+b&role=admin #", "Ä/100%", "'\"<"])
def test_a_value_stays_in_its_parameter_of_a_form_or_a_link(placeholder, text):
    pairs = f"name=${{{placeholder}}}&role=user"
    expected = [("name", text), ("role", "user")]
    assert parse_qsl(sent({**FORM, "body": pairs}, t=text)["content"].decode()) == expected
    link = etree.HTML(html_of(f'<a href="https://example.com/?{pairs}">a</a>', t=text))
    assert parse_qsl(urlsplit(link.find(".//a").get("href")).query) == expected


@pytest.mark.parametrize(
    ("href", "text", "expected"),
    [
        ("${t}", "https://example.com/?a=1&b=2", "https://example.com/?a=1&amp;b=2"),
        ("https://example.com/${t}", "a?b#", "https://example.com/a%3Fb%23"),
        ("https://example.com/${$encodeUrl(t)}", "a/b c", "https://example.com/a/b%20c"),
        ("/?a=1&amp;b=${$escape_html(t)}", "&", "/?a=1&amp;b=%26"),
        ("mailto:${t}", "a@example.com", "mailto:a@example.com"),
    ],
)
def test_a_link_is_encoded_once(href, text, expected):
    assert html_of(f'<a href="{href}">', t=text) == f'<a href="{expected}">'


def test_a_form_keeps_what_its_author_has_encoded():
    body = 'a=${t}${t ? "&b=1" : ""}&${rest}'
    assert sent({**FORM, "body": body}, t="1", rest="c=1&d=2")["content"] == b"a=1&b=1&c=1&d=2"
    assert "percent-encoded already" in refusal({**FORM, "body": "a=${t}"}, t="a%20b")
    encode = a_step("{type: data.encode, as: url}").component
    encoded = encode.process(a_document("a b"), a_context()).document
    assert sent_after(encoded, {**FORM, "body": "a=${$}"})["content"] == b"a=a%20b"


WRITE = {"type": "file.write", "connection": "c"}


@pytest.mark.parametrize("path", ["a/${t}/r.json", "a/${t}", "${t}.json", "a-${t}.json"])
def test_a_value_adds_no_folder(path):
    assert "would add a folder" in refusal({**WRITE, "path": path}, t="2027/001")


def test_a_backslash_adds_no_folder_on_a_windows_share():
    step = {**WRITE, "type": "smb.write", "path": "a/${t}.json"}
    assert "would add a folder" in refusal(step, t="2027\\001")


@pytest.mark.parametrize(
    ("path", "text", "expected"),
    [
        ("${t}", "a/b", "a/b"),
        ("${t}/r.json", "a/b", "a/b/r.json"),
        ("${t}r.json", "a/", "a/r.json"),
        ("${t}.done", "a/b.csv", "a/b.csv.done"),
        ("old/${t}", "a/b.csv", "old/a/b.csv"),
        ("a/${$raw(t)}/r", "b/c", "a/b/c/r"),
        ('a/${$replace(t, "-", "/")}/r', "2027-01", "a/2027/01/r"),
    ],
)
def test_a_computed_folder_or_path_is_kept(path, text, expected):
    assert sent({**WRITE, "path": path}, t=text)["path"] == expected


@pytest.mark.parametrize("delimiter", [",", ";", "\t"])
@pytest.mark.parametrize("text", [*TEXTS, "Doe, J; R", '"a"', "-5"])
def test_csv_keeps_text(text, delimiter):
    template = 'a,b,c,d\n${t},"${t}",Dr. ${t} ${t},12\n'.replace(",", delimiter)
    for content in contents(template, "text/csv", "csv", t=text):
        rows = list(csv.reader(io.StringIO(content.decode(), newline=""), delimiter=delimiter))
        assert rows[1:] == [[text, text, f"Dr. {text} {text}", "12"]]


@pytest.mark.parametrize(
    ("content", "text", "expected"),
    [
        ("${t},12\n", "=1+1,Doe", '"\'=1+1,Doe",12\n'),
        ("name\n${t}\n", "=1+1", "name\n'=1+1\n"),
        ("a,b\n${t}\n", "1,2\n3,4", "a,b\n1,2\n3,4\n"),
        ("""${'"' & t & '"'},1""", "a,b", '"a,b",1'),
        (""""${$replace(t, '"', '""')}",1""", 'a"', '"a""",1'),
    ],
)
def test_csv_has_no_formula_and_keeps_the_authors_lines_and_quotes(content, text, expected):
    step = {**WRITE, "path": "t.csv", "content": content}
    assert sent(step, t=text)["content"].decode() == expected


def test_hl7_keeps_text():
    step = {**WRITE, "path": "a.hl7", "content": "MSH|^~\\&|A\rPID|${t}^J|${u}\r${rest}"}
    content = sent(step, t="A|B^C\r", u="R&D", rest="NTE|1")["content"]
    assert content == b"MSH|^~\\&|A\rPID|A\\F\\B\\S\\C\\X0D\\^J|R\\T\\D\rNTE|1"
    assert "several components" in refusal(step, t="", u="Doe^J", rest="")


@pytest.mark.parametrize("placeholder", ["${t}", """${$replace(t, "'", "''")}"""])
def test_an_apostrophe_stays_in_its_odata_string(placeholder):
    query = {"$filter": f"Name eq '{placeholder}' and contains(City,'{placeholder}')"}
    path = sent({**POST, "path": f"/People('{placeholder}')", "query": query}, t="O'B")["path"]
    assert unquote(path) == "/People('O''B')?$filter=Name eq 'O''B' and contains(City,'O''B')"


def test_a_quote_ends_no_string_of_another_query_language():
    assert "apostrophe" in refusal({**POST, "query": {"q": "name = '${t}'"}}, t="O'B")
    query = {"q": r"""name = '${$replace(t, "'", "\\'")}'""", "filter": 'name eq "${t}"'}
    path = sent({**POST, "query": query}, t="'\"")["path"]
    assert unquote(path) == r"""/?q=name = '\'"'&filter=name eq "'\"" """.strip()


JOINED = [
    '"<a><n>" & t & "</n></a>"',
    '"<a>" & $join([t].("<n>" & $ & "</n>"), " ") & "</a>"',
    '($n := "<n>" & t & "</n>"; "<a>" & $n & "</a>")',
    '"<a>" & (t != "" ? "<n>" & t & "</n>" : "<n/>") & "</a>"',
    '"<a>" & $join($map([t], function($v) {"<n>" & $v & "</n>"}), " ") & "</a>"',
    '"<a><n><![CDATA[" & t & "]]></n></a>"',
    '"<a><n>" & $escape_html(t) & "</n></a>"',
    '"<a><n>" & $replace($replace(t, "&", "&amp;"), "<", "&lt;") & "</n></a>"',
]


def joined(expression, **value):
    return sent({**POST, "body": f"${{{expression}}}"}, **value)["content"].decode()


@pytest.mark.parametrize("text", ["CRP <b 5", "Smith & Sons", "a\"b'c", ""])
@pytest.mark.parametrize("expression", JOINED)
def test_text_that_an_expression_joins_with_tags_stays_text(expression, text):
    assert (etree.fromstring(joined(expression, t=text)).findtext("n") or "") == text


@pytest.mark.parametrize("text", ["</n><admin>1</admin><n>", "R&amp;D"])
def test_joined_text_with_tags_or_escapes_needs_the_author_to_choose(text):
    assert "enclose it in $raw(...)" in refusal({**POST, "body": f"${{{JOINED[0]}}}"}, t=text)
    assert joined('"<n>" & $raw(t) & "</n>"', t=text) == f"<n>{text}</n>"


def test_joining_escapes_attributes_and_leaves_other_text_alone():
    assert etree.fromstring(joined("""'<a n="' & t & '"/>'""", t='"><')).get("n") == '"><'
    assert joined('t & " <" & t & ">"', t="R&D") == "R&D <R&D>"
