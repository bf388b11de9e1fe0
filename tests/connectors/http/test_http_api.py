"""`http.listen` with declared parameters, a typed body and responses."""

import json

import jsonschema_rs
import pytest

from molecule.component.http.http_response import Answer
from molecule.component.http.listener_protocols import ProcessBodies
from molecule.definition import version_description
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.node.queries.deployed import listener_openapi
from tests.connectors.http.test_http_listen import a_definition, a_process, admitted
from tests.unit.definition.authoring.test_lint import HEAD
from tests.unit.definition.builders import format_findings, parse

PARAMETERS = """path: '/c/{id}', parameters: {id: integer, since: date, all: boolean,
    limit: {type: integer, maximum: 50, default: 20}, tag: {items: text}}"""
ORDER = """{type: object, required: [id], additionalProperties: false,
    properties: {id: {type: integer}, price: {type: array, items: {type: number}}}}"""
BODY = f"path: /o, result: one, schema: {ORDER}"
JSON = "application/json"


def read(trigger, value=None, media_type=JSON, **facts):
    request = Document("0", value, media_type, {"trigger": {"path": {"id": "7"}, **facts}})
    return a_definition(trigger).trigger.api.read_request(request)


def respond(fields, outcome):
    answer, _ = a_definition(f"path: /o, {fields}").trigger.api.respond(outcome)
    return answer.status, json.loads(answer.body)


@pytest.mark.parametrize(
    ("sent", "query"),
    [
        ({}, {"limit": 20, "tag": [], "all": None, "since": None}),
        (
            {"limit": "5", "tag": "007", "all": "false", "other": "1"},
            {"limit": 5, "tag": ["007"], "all": False, "since": None, "other": "1"},
        ),
    ],
)
def test_parameters_get_their_types_and_defaults(sent, query):
    assert read(PARAMETERS, query=sent).properties["trigger"] == {"path": {"id": 7}, "query": query}


@pytest.mark.parametrize(
    ("part", "name", "value", "reason"),
    [
        ("path", "id", "abc", 'expected a whole number, got "abc"'),
        ("path", "id", "9" * 20, "at most 9223372036854775807"),
        ("query", "limit", "51", "at most 50"),
        ("query", "limit", "", "a whole number"),
        ("query", "limit", ["1", "2"], "a list of 2"),
        ("query", "since", "2026-02-30", "a date"),
        ("query", "tag", "a\0", "NUL"),
        ("query", "all", "1", "true or false"),
    ],
)
def test_a_bad_parameter_is_named(part, name, value, reason):
    with pytest.raises(StepError, match=f"the {part} parameter {name} .*{reason}") as caught:
        read(PARAMETERS, **{part: {name: value}})
    assert caught.value.facts == {"in": part, "field": name}


@pytest.mark.parametrize(
    ("media_type", "body"),
    [
        (JSON, {"id": 1, "price": [9.9]}),
        ("application/xml", b"<order><id>1</id><price>9.90</price></order>"),
        ("application/x-www-form-urlencoded", {"id": "1", "price": "9.90"}),
    ],
)
def test_every_format_gives_the_same_typed_document(media_type, body):
    document = read(BODY, body, media_type)
    assert (document.value, document.types["id"]) == ({"id": 1, "price": [9.9]}, "bigint")


@pytest.mark.parametrize(
    ("media_type", "body", "field"),
    [
        (JSON, {}, "id"),
        (JSON, {"id": "1"}, "id"),
        (JSON, None, "$"),
        ("text/xml", "<o><id>1</id><price>1</price><price>x</price></o>", "price[1]"),
        ("application/xml", b"<o>", "$"),
        ("application/xml", b"", "$"),
    ],
)
def test_a_bad_body_is_refused_with_its_field(media_type, body, field):
    with pytest.raises(StepError) as caught:
        read(BODY, body, media_type)
    assert caught.value.facts == {"in": "body", "field": field}


def test_an_inline_schema_alone_only_validates():
    trigger = f"path: /o, schema: {ORDER}"
    assert a_definition(trigger).trigger.api is None
    with pytest.raises(StepError, match="the body does not match the schema") as caught:
        admitted(trigger, {}, {})
    assert caught.value.facts["field"] == "id"


@pytest.mark.parametrize(
    ("fields", "outcome", "response"),
    [
        ("result: one", [{"a": 1}], (200, {"a": 1})),
        ("result: one", [[{"a": 1}]], (200, {"a": 1})),
        ("result: list", [], (200, [])),
        ("result: list", [[1, 2]], (200, [1, 2])),
        ("result: list", Answer(200, (("content-type", JSON),), b"{}"), (200, [{}])),
        (f"result: list, responses: {{200: {ORDER}}}", [{"id": "1"}], (200, [{"id": 1}])),
        (f"responses: {{201: {ORDER}}}", [{"id": 1, "price": "2"}], (201, {"id": 1, "price": [2]})),
        (
            f"responses: {{409: {ORDER}}}",
            Answer(409, (("content-type", JSON),), b'{"id": "3"}'),
            (409, {"id": 3}),
        ),
    ],
)
def test_a_response_has_its_declared_form(fields, outcome, response):
    assert respond(fields, outcome) == response


@pytest.mark.parametrize("nothing", [[], [None], [[]]])
def test_a_lookup_without_a_result_is_not_found(nothing):
    status, body = respond("result: one", nothing)
    assert (status, body["code"]) == (404, "not_found")


@pytest.mark.parametrize(
    ("result", "reason"),
    [([{"id": 1}, {"id": 2}], "2 documents"), ([{"id": 1, "pin": "secret"}], "at pin")],
)
def test_an_undeclared_result_is_never_sent(result, reason):
    status, body = respond(f"responses: {{200: {ORDER}}}", result)
    assert (status, body["code"]) == (502, "invalid_response")
    assert reason in body["detail"]
    assert "secret" not in body["detail"]


@pytest.mark.parametrize(
    ("fields", "what"),
    [
        ("parameters: {id: intger}", "did you mean integer"),
        ("parameters: {id: {items: text}}", "must have a type such as"),
        ("parameters: {n: {type: integer, default: x}}", "expected a whole number"),
        ("responses: {ok: true}", "must be a status"),
        ("result: one, reply: accepted", "no effect"),
        ("result: one, responses: {200: {type: array}}", "is a list"),
        ("response_format: xml", "needs the result's schema"),
    ],
)
def test_an_invalid_declaration_is_refused(fields, what):
    findings = parse(a_process(f"path: '/c/{{id}}', {fields}")).findings
    assert what in "\n".join(format_findings(findings))


def test_listeners_share_a_path_and_keep_their_references():
    tree = "{properties: {n: {$ref: '#/$defs/N'}, next: {$ref: '#'}}, $defs: {N: {type: integer}}}"
    triggers = {
        "get": f"method: GET, result: one, {PARAMETERS}",
        "put": f"method: PUT, path: '/c/{{key}}', auth: none, schema: {tree}",
    }
    document = listener_openapi.merge(
        [
            a_definition(each).trigger.component.openapi(name, "", ProcessBodies(((204, ""),)))
            for name, each in triggers.items()
        ]
    )
    get, put = document["paths"]["/c/{id}"].values()
    assert list(get["responses"]) == ["200", "204", "400", "401", "404", "429", "default"]
    assert (get["security"], put["security"]) == ([{"token": []}], [])
    assert [each["name"] for each in put["parameters"]] == ["id"]
    body = jsonschema_rs.validator_for(document | put["requestBody"]["content"][JSON]["schema"])
    assert [body.is_valid({"next": {"n": n}}) for n in (1, "x")] == [True, False]


ROWS = "result: list, schema: {type: array, items: {properties: {id: {type: integer}}}}"
CSV_STEPS = """{id: s, type: split, format: csv},
    {id: r, type: respond, headers: {Content-Type: 'text/csv; charset=utf-8', x-id: '${id}'}}"""
LOG = "{id: l, type: log, message: a}"
XML = "application/xml"


def test_a_list_of_flat_records_is_read_from_csv():
    assert read(f"path: /o, {ROWS}", "id\n1\n02\n", "text/csv").value == [{"id": 1}, {"id": 2}]


@pytest.mark.parametrize(
    ("fields", "steps", "accepted", "sent"),
    [
        (f"schema: {ORDER}", LOG, [JSON], [JSON]),
        (
            f"schema: {ORDER}, responses: {{200: {ORDER}}}, response_format: xml",
            LOG,
            [JSON, XML],
            [XML],
        ),
        (ROWS, LOG, [JSON, "text/csv"], [JSON]),
        ("body: raw", CSV_STEPS, ["text/csv"], ["text/csv"]),
    ],
)
def test_the_description_has_the_real_media_types(fields, steps, accepted, sent):
    text = f"{HEAD}trigger: {{type: http.listen, path: /p, {fields}}}\nsteps: [{steps}]"
    operation = json.loads(version_description._openapi(parse(text).definition))["operation"]
    assert set(operation["requestBody"]["content"]) == set(accepted)
    assert list(operation["responses"]["200"]["content"]) == sent


def test_an_xml_request_is_described_with_empty_elements_instead_of_nulls():
    fields = "{n: {type: [integer, 'null']}, note: {type: [string, 'null']}}"
    trigger = f"path: /p, result: one, schema: {{type: object, properties: {fields}}}"
    described = a_definition(trigger).trigger.component.openapi("p", "", ProcessBodies(()))
    bodies = ({"n": 1, "note": "a"}, {"n": ""}, {"n": None}, {"note": None})

    def allowed(media_type):
        schema = described["operation"]["requestBody"]["content"][media_type]["schema"]
        return list(filter(jsonschema_rs.validator_for(described | schema).is_valid, bodies))

    assert allowed(XML) == [{"n": 1, "note": "a"}, {"n": ""}]
    assert allowed(JSON) == [{"n": 1, "note": "a"}, {"n": None}, {"note": None}]
