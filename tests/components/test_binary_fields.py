"""A component takes a row with bytes, as a query returns it, or names the field or the fix."""

import base64
import re
from dataclasses import replace
from functools import partial

import pytest

from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql.dialects.typed_parameters import wanted_placeholders
from molecule.formats import writing
from molecule.formats.layouts import read_layout
from molecule.model.codec import shared_values
from molecule.model.errors import StepError
from molecule.model.types.field_types import list_type, unnest
from molecule.model.types.typed_values import list_of, object_of, plain, tagged
from molecule.model.types.value_matching import TypeSource
from molecule.sdk.testing import contract, make_step
from molecule.sdk.testing.builders import parse_definition, steps_yaml
from tests.components.builders import REGISTRY, a_context, a_document


def error_with(component, photo):
    example = component.spec.example
    given = tuple(one | {"photo": photo} if type(one) is dict else one for one in example.given)
    spec = replace(component.spec, example=replace(example, given=given))
    try:
        contract.check_example(replace(component, spec=spec), REGISTRY)
    except AssertionError:  # The output has the added field.
        return None
    except StepError as error:
        return error.message
    return None


def test_every_example_takes_a_binary_field():
    errors = {
        one.type: error_with(one, b"\xff\xd8")
        for one in REGISTRY.components()
        if contract.check_example in contract.CHECKS[one.kind] and not error_with(one, "/9g=")
    }
    assert not any(errors[name] for name in ("file.write", "http.request", "respond", "queue.put"))
    assert not [
        error for error in errors.values() if error and not re.search("photo|base64", error)
    ]


def test_a_queue_item_keeps_its_bytes():
    step = make_step("{type: queue.put, queue: q}").component
    request = step.prepare(a_document({"photo": b"\xff\xd8"}), a_context())
    text = request.body["value"]
    item = shared_values.decode_item(text, shared_values.tags_in(text))
    assert item == ({"photo": "/9g="}, {"photo": "bytea"})


PHOTO = b"\xff\xd8\xff"
MAPPED = replace(a_document({"photo": "/9j/"}), types={"photo": "bytea"})
POST = "type: http.request, connection: c, method: POST, path: /, headers: {Content-Type: %s}"
WRITE = "type: file.write, connection: c, path: a, format: %s"


def output_of(step, document):
    context = a_context()
    if hasattr(step, "prepare"):
        return step.prepare(document, context).body["content"]
    emitted = step.process(document, context)
    return context.answers[0].body if context.answers else emitted.document.value


@pytest.mark.parametrize("document", [MAPPED, a_document({"photo": PHOTO})])
@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        (WRITE % "bytes, content: '${photo}'", PHOTO),
        (WRITE % "auto, content: '${photo}'", PHOTO),
        (WRITE % "auto, content: '${$string(photo)}'", b"/9j/"),
        (WRITE % "text, content: '${photo}'", b"/9j/"),
        ("type: kafka.publish, connection: c, topic: t, format: bytes, content: '${photo}'", PHOTO),
        ("type: as2.send, connection: c, content: '${photo}'", PHOTO),
        (POST % "image/jpeg" + ", body: '${photo}'", PHOTO),
        (POST % "application/json" + ", body: '${photo}'", b'"/9j/"'),
        (POST % "multipart/form-data" + ", body: {f: {filename: a, content: '${photo}'}}", PHOTO),
        (POST % "multipart/form-data" + ", body: {f: {filename: a, base64: '${photo}'}}", PHOTO),
        (POST % "multipart/form-data" + ", body: {f: '${photo}'}", b"/9j/"),
        ("type: respond, headers: {Content-Type: image/jpeg}, body: '${photo}'", PHOTO),
        ("type: respond, body: '${photo}'", b"/9j/"),
        ("type: data.encode, as: hex, from: photo", "ffd8ff"),
        (
            (
                "type: mail.send, connection: c, from: a@example.com, to: b@example.com, "
                "subject: s, text: t, attachments: [{from: photo}]"
            ),
            b"\r\n/9j/\r\n",
        ),
    ],
)
def test_binary_content_gets_the_bytes_and_text_gets_base64(document, fields, expected):
    assert expected in output_of(make_step(f"{{{fields}}}").component, document)


def test_a_mapped_binary_field_can_still_be_decoded():
    step = make_step("{type: data.decode, as: base64, from: photo}").component
    assert output_of(step, MAPPED) == PHOTO


def test_a_mapped_attachment_is_split_like_the_original():
    files = [{"name": "a.csv", "content": base64.b64encode(b"id,n\n1,2\n").decode()}]
    document = replace(a_document({"files": files}), types={"files": '{"content":"bytea"}'})
    step = make_step("{type: split, from: files, format: csv}").component
    (emitted,) = step.process(document, a_context())
    assert emitted.document.value == {"id": "1", "n": "2"}


@pytest.mark.parametrize("given", ["parameters: {p: photo}", "arguments: '[photo]'"])
def test_a_routines_request_has_the_types_that_a_checkpoint_needs(given):
    step = make_step(f"{{type: sql.call, connection: c, routine: r, {given}}}").component
    assert list(step.prepare(MAPPED, a_context()).types.values()) == ["bytea"]


@pytest.mark.parametrize(
    ("sql", "expected"),
    [
        ("INSERT INTO t VALUES (:a, :b, :c), (:d, concat(1, ','), :e)", "acde"),
        ("REPLACE INTO `t` (`the photo`, note) SELECT :a, :b FROM u WHERE n = :c", "a"),
        ("INSERT INTO t (id) VALUES (FROM_BASE64(:a)) ON DUPLICATE KEY UPDATE note = :b", ""),
        ("INSERT INTO t (note) VALUES (:a) ON DUPLICATE KEY UPDATE note = :a, ID = :b", "b"),
        ("UPDATE t SET `the photo` = COALESCE(:a, `the photo`) WHERE :b = t.id", "ab"),
        ("SELECT 'id = :a' FROM t WHERE TO_BASE64(id) = :a OR id NOT IN (:b, :c)", "bc"),
        ("UPDATE t SET note = :a WHERE id = :a", ""),
        ("INSERT INTO [t] ([note], [the photo]) VALUES (:a, :b)", "b"),
        ("MERGE t USING u ON id = :a WHEN NOT MATCHED THEN INSERT (t.id) VALUES (:b)", "ab"),
    ],
)
def test_the_placeholders_of_binary_columns_are_recognized(sql, expected):
    tables = {"t": {"id": True, "note": False, "the photo": True}}
    statement = Statement.of("SELECT 1").rewritten(sql)
    assert wanted_placeholders(statement.text.code, tables) == set(expected)


def test_each_argument_of_a_routine_has_its_own_type():
    types = {"a": "jsonb not null", "b": "jsonb", "c": "bytea[]", "d": "bytea"}
    document = a_document(None).with_value(
        {"a": None, "b": None, "c": ["/9j/"], "d": "/9j/"}, types
    )
    steps = steps_yaml(
        "{type: sql.call, connection: c, routine: r, arguments: '[a, b, [c], d, $string(d)]'}"
    )
    (step,) = parse_definition(steps, None, {}).steps
    assert step.component.prepare(document, a_context()).types == dict(
        zip("1234", types.values(), strict=True)
    )


@pytest.mark.parametrize(
    "fields",
    [
        WRITE % "auto",
        WRITE % "auto, content: '${$}'",
        POST % "image/jpeg",
        "type: as2.send, connection: c",
        "type: respond, headers: {Content-Type: image/jpeg}",
        "type: data.encode, as: hex",
        (
            "type: mail.send, connection: c, from: a@example.com, to: b@example.com, "
            "subject: s, text: t, attachments: [{name: a}]"
        ),
    ],
)
def test_a_binary_document_is_sent_as_its_bytes(fields):
    step = make_step(f"{{{fields}}}").component
    assert output_of(step, MAPPED.with_typed("/9j/", "bytea")) == output_of(step, a_document(PHOTO))


def test_every_request_takes_typed_lists_and_tags_without_matching(monkeypatch):
    monkeypatch.delattr(TypeSource, "typed")
    monkeypatch.delattr(TypeSource, "typed_document")
    for one in REGISTRY.steps.values():
        example = one.spec.example
        if one.kind != "operation" or one.spec.per == "list" or not one.spec.connection:
            continue
        step = make_step(example.config, REGISTRY, example.processes).component
        for value in (value for value in example.given if type(value) is dict):
            added = {"days": ["2026-01-02"], "mixed": [tagged("9.5", "numeric"), "x"]}
            typed = MAPPED.with_value(value | added, {"days": list_type("date")})
            untyped = a_document(plain(typed.value))
            assert attempt(step.prepare, typed, a_context()) == attempt(
                step.prepare, untyped, a_context()
            )


@pytest.mark.parametrize(
    "format_", ["json", "json_lines", "csv", "xml", "excel", "parquet", "avro"]
)
@pytest.mark.parametrize(
    "cells",
    [
        [(["9.5"], list_type("numeric")), ([], list_type("numeric"))],
        [(["9.5"], list_type("numeric")), ("9.5", "numeric")],
        [("9.5", "numeric"), ("2026-01-02", "date"), ("/9j/", "bytea")],
        [([tagged("9.5", "numeric"), 1], "")],
    ],
)
def test_typed_lists_and_tags_do_not_change_a_file(format_, cells):
    rows, declared = list_of([object_of({"v": cell}) for cell in cells])
    write = partial(
        attempt,
        writing.write,
        format_=format_,
        layout=read_layout(format_, {"record": "all/r"} if format_ == "xml" else None),
    )
    assert write(rows, types=unnest(declared)) == write(plain(rows))


def attempt(function, *arguments, **options):
    try:
        result = function(*arguments, **options)
    except StepError as error:
        return error.message
    return result if type(result) is bytes else result.body
