"""Refusals with a success status, through the client that `process test` uses."""

import asyncio

import pytest

from molecule.component.http.paging import perform_all
from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.rehearsal.mock_targets import MockHttpClient
from tests.components.builders import REGISTRY, a_call, a_context, a_document, a_step
from tests.connectors.openapi import shop
from tests.connectors.profiles import desk
from tests.fakes.scripted_http import run

QUERY, MUTATION = {"query": "# all\n{ a }"}, {"query": "mutation M($n: Int) { a b }"}
ERRORS = {"errors": [{"message": "No stock"}]}
THROTTLED = {"errors": [{"message": "Wait", "extensions": {"code": "THROTTLED"}}]}
CALL = {"jsonrpc": "2.0", "id": 1, "method": "book"}
REFUSED = {"jsonrpc": "2.0", "id": 1, "error": {"code": 3, "message": "No stock"}}
NOT_OK = {"ok": False, "error": "No stock"}
LINES = {"order": {"lines": [1, 2]}}
DECLARED = {"error_if": "ok = false", "retry_if": "why = 'busy'", "error_reason": "why"}


def mock(*bodies):
    return MockHttpClient(iter({"status": 200, "body": body} for body in bodies).__next__)


def post(sent, body, **fields):
    return run(mock(body), "http.request", sent, **{"method": "POST", **fields})


async def error_of(attempt):
    with pytest.raises(StepError) as raised:
        await attempt
    return raised.value


@pytest.mark.parametrize(
    ("sent", "body", "fields", "code"),
    [
        (QUERY, ERRORS | {"data": {"a": 1}}, {}, "graphql_error"),
        ([QUERY, QUERY], [{"data": {}}, ERRORS], {"response": "full"}, "graphql_error"),
        ({}, ERRORS, {"method": "GET", "query": QUERY}, "graphql_error"),
        ({"id": "stored"}, ERRORS, {"path": "/graphql"}, "graphql_error"),
        ("{ a }", ERRORS, {"headers": {"Content-Type": "application/graphql"}}, "graphql_error"),
        (MUTATION, ERRORS | {"data": {"a": None}}, {}, "graphql_error"),
        (MUTATION, ERRORS | {"data": {"a": 1}}, {"retry_if": "errors"}, "partly_applied"),
        (CALL, REFUSED, {"response_format": "bytes"}, "json_rpc_error"),
        ({"method": "a", "params": []}, {"id": 1, "error": ["No stock"]}, {}, "json_rpc_error"),
        ([CALL, CALL], REFUSED, {}, "json_rpc_error"),
        ([CALL, CALL], [REFUSED, REFUSED], {}, "json_rpc_error"),
        ([CALL, CALL], [{"id": 2, "result": 1}, REFUSED], {}, "partly_applied"),
        ({}, {"ok": False, "why": "No stock"}, DECLARED, "error_in_body"),
        ({}, NOT_OK, {}, "error_in_body"),
        ({}, NOT_OK, {"method": "GET"}, "error_in_body"),
        ({}, NOT_OK, {"response_format": "text", "retry_if": "busy"}, "error_in_body"),
        ({"id": 7}, {"id": 7, "Success": "false", "why": "No stock"}, {}, "error_in_body"),
        ({}, {"status": "ERROR", "why": "No stock"}, {"method": "PUT"}, "error_in_body"),
        ({}, {"code": 422, "message": "No stock"}, {}, "error_in_body"),
        ({}, ERRORS, {}, "error_in_body"),
        (LINES, NOT_OK, {"atomic": True}, "error_in_body"),
        (LINES, NOT_OK, {}, "partly_refused"),
        ([{"a": 1}] * 2, NOT_OK, {"headers": {"Content-Type": "text/csv"}}, "partly_refused"),
        ([1, 2], {"results": [{"ok": True}, NOT_OK]}, {"atomic": True}, "partly_refused"),
        ([1, 2], [{"id": 1, "status": 400, "why": "No stock"}, {"id": 2}], {}, "partly_refused"),
        ({}, {"created": 1, "failed": 2, "why": "No stock"}, {}, "partly_refused"),
        ({}, NOT_OK | {"data": {"id": 9}}, {}, "partly_refused"),
        ({}, {"id": 9, "status": "failed", "why": "No stock"}, {}, "partly_refused"),
        ({}, ERRORS | {"number": "R-1"}, {}, "partly_refused"),
        ({}, {"code": 500, "message": "No stock"}, {}, "partly_refused"),
        ({}, "<fault>No stock</fault>", {"error_if": "$contains($, '<fault>')"}, "error_in_body"),
    ],
)
async def test_a_refusal_is_permanent_and_has_the_reason(sent, body, fields, code):
    error = await error_of(post(sent, body, **fields))
    assert (error.error_class, error.error_code) == (ErrorClass.PERMANENT, code)
    assert "No stock" in error.message
    assert error.facts["response"]["body"] == body


@pytest.mark.parametrize(
    ("sent", "body", "fields"),
    [
        ({"query": "query logs"}, ERRORS, {"error_if": "false"}),
        ({"query": '{"level": 3}'}, ERRORS, {"error_if": "false"}),
        ({}, [REFUSED], {"method": "GET"}),
        ({"method": "card"}, {"id": 1, "error": "declined"}, {"method": "PATCH"}),
        (QUERY, {"data": ERRORS, "errors": []}, {}),
        (CALL, {"id": 1, "result": REFUSED, "error": None}, {}),
        (QUERY, ERRORS, {"detect_errors": False}),
        (QUERY, ERRORS, {"accept_status": "any"}),
        ({}, {"ok": True}, DECLARED),
        ({}, None, DECLARED),
        ({}, {"ok": True, "error": None, "errors": [], "failed": 0}, {}),
        ({}, {"errcode": 0, "error": "none", "status": 200}, {}),
        ({}, {"id": 3, "code": 404}, {}),
        ({}, {"id": 3, "status": "error", "error": "the job has failed"}, {"method": "GET"}),
        ({}, {"checked": 3, "errors": ["line 2"]}, {"method": "GET"}),
        ({}, {"id": 3, "status": "error"}, {"method": "PUT"}),
        ({"run": {"success": False}}, {"id": 3, "success": False}, {}),
        ([{"status": "failed"}] * 2, [{"id": 3, "status": "failed"}] * 2, {}),
        ({"a": 1}, {"id": 3, "history": [{"status": "failed"}]}, {}),
        ({}, NOT_OK, {"error_if": "code = 5"}),
        ({}, NOT_OK, {"detect_errors": False}),
    ],
)
async def test_ordinary_data_is_a_result(sent, body, fields):
    assert (await post(sent, body, **fields)).values == (body,)


async def test_throttling_is_retried_and_an_unchecked_write_is_in_doubt():
    for attempt in (post(MUTATION, THROTTLED), post({}, {"ok": False, "why": "busy"}, **DECLARED)):
        assert (await error_of(attempt)).error_class is ErrorClass.TRANSIENT_DEFINITE
    error = await error_of(post({}, {"n": "x"}, error_if="n > 1"))
    assert error.error_class is ErrorClass.TRANSIENT_UNKNOWN


def pages(last, **fields):
    client = mock({"data": {"edges": [{"node": 1}]}, "next": "a"}, last)
    return run(client, "http.paginate", by="cursor", next="next", **fields)


@pytest.mark.parametrize("items", ["$list(data.edges.node)", "data.edges.node"])
async def test_an_error_page_does_not_end_the_list_but_an_empty_one_does(items):
    for last, fields in (
        (ERRORS | {"data": {"edges": []}}, {"method": "POST", "body": QUERY}),
        ({"error": "No stock"}, {}),
        ({"why": "No stock"}, {"error_if": "why"}),
    ):
        error = await error_of(pages(last, items=items, **fields))
        assert (error.error_class, "No stock" in error.message) == (ErrorClass.PERMANENT, True)
    assert (await pages({"data": {"edges": []}, "error": "none"}, items=items)).values == (1,)


async def test_a_page_without_its_list_is_quoted():
    message = (await error_of(pages({"why": "No stock"}, items="data.edges"))).message
    assert "No stock" in message
    assert "$list" not in message


def perform(step, body):
    request = step.component.prepare(a_document(QUERY), a_context())
    return step.component.perform(mock(body), request, a_call())


async def test_an_imported_operation_can_declare_errors():
    step = shop.make_step("type: shop.refund, body: {cents: 5}, error_if: errors")
    assert "No stock" in (await error_of(perform(step, ERRORS))).message


async def test_an_imported_operation_fails_without_a_declaration():
    step = shop.make_step("type: shop.refund, body: {cents: 5}")
    assert (await error_of(perform(step, NOT_OK))).error_code == "error_in_body"


@pytest.mark.parametrize(
    "step",
    [
        "type: app.tickets.create, values: {subject: A, tags: [a, b]}",
        "type: app.tickets.update, record_id: 7, values: {subject: A}",
        "type: app.close, ticket: 7",
    ],
)
async def test_a_profile_fails_without_a_declaration(step):
    profile = desk.DESK.replace(" error_if: ok = false,", "")
    outcome, requests = await desk.run(step, NOT_OK, profile=profile)
    assert (outcome.state, len(requests)) == ("FAILED", 1)
    assert "No stock" in outcome.error
    assert "may have been written" not in outcome.error


@pytest.mark.parametrize(("effect", "state"), [("pure", "COMPLETED"), ("idempotent", "FAILED")])
async def test_the_errors_in_a_report_that_a_post_reads_are_data(effect, state):
    step = f"type: http.request, method: POST, path: /check, effect: {effect}"
    outcome, _ = await desk.run(step, ERRORS | {"checked": 3})
    assert outcome.state == state


async def test_verify_receives_not_found_but_fails_if_its_query_did_not_run():
    post = "type: http.request, connection: c, method: POST"
    steps = f"[{{id: v, {post}, effect: pure}}]"
    step = a_step(f"{{{post}, verify: {{steps: {steps}, done_if: a = 1, not_done_if: a = 0}}}}")
    (check,) = step.verify.steps
    missing = {"data": {"a": None}, "errors": [{"message": "Not found", "path": ["a"]}]}
    assert (await perform(check, missing)).values[0]["body"] == missing
    assert (await error_of(perform(check, THROTTLED))).error_code == "graphql_error"


def parsed_post(fields):
    step = f"{{id: a, type: http.request, connection: c, method: POST, {fields}}}"
    text = f"molecule: 2\nprocess: p\nsteps: [{step}]"
    return parse_process(text.encode(), "p.yaml", REGISTRY, Limits()).definition.steps[0]


@pytest.mark.parametrize("fields", ["", "output: keep", "output: replace"])
async def test_a_detected_error_fails_whether_or_not_later_steps_see_the_response(fields):
    error = await error_of(perform(parsed_post(fields), ERRORS))
    assert error.error_code == "graphql_error"


async def test_a_detected_error_neither_decides_a_verify_nor_ends_a_list():
    fields = "type: http.request, connection: c, method: POST"
    verify = f"{{steps: [{{id: v, {fields}, effect: pure}}], done_if: a = 1, not_done_if: a = 0}}"
    (check,) = parsed_post(f"verify: {verify}").verify.steps
    assert (await error_of(perform(check, ERRORS))).error_code == "graphql_error"

    paging = {"method": "POST", "body": QUERY, "items": "data.edges"}
    error = await error_of(pages(ERRORS | {"data": {"edges": []}}, **paging))
    assert error.error_code == "graphql_error"


def envelope(content):
    namespace = "http://schemas.xmlsoap.org/soap/envelope/"
    return f'<s:Envelope xmlns:s="{namespace}"><s:Body>{content}</s:Body></s:Envelope>'


def fault(code):
    reason = "<faultstring>No stock</faultstring>"
    return envelope(f"<s:Fault><faultcode>s:{code}</faultcode>{reason}</s:Fault>")


RPC_FAULT = (
    "<methodResponse><fault><value><struct><member><name>faultString</name>"
    "<value>No stock</value></member></struct></value></fault></methodResponse>"
)
XML = {"headers": {"Content-Type": "text/xml"}}
FORM = {"headers": {"Content-Type": "application/x-www-form-urlencoded"}}
THANKS = "<!DOCTYPE html><html><title>Thanks</title></html>"
SIGN_IN = "<html><form><input type=password></form></html>"


@pytest.mark.parametrize(
    ("sent", "body", "fields", "code"),
    [
        ({}, fault("Client"), {}, "error_in_body"),
        ({}, fault("Client"), {"method": "GET"}, "error_in_body"),
        ({}, fault("Client"), {"error_if": "$contains($, 'denied')"}, "error_in_body"),
        ({}, fault("Server.Busy"), {}, "partly_refused"),
        ("<a><b/></a>", fault("Client"), XML, "error_in_body"),
        ("<a><b>1</b><b>2</b></a>", fault("Client"), XML, "partly_refused"),
        ({}, RPC_FAULT, {}, "error_in_body"),
        ({}, "<Error><Message>No stock</Message></Error>", {}, "error_in_body"),
        ({}, "<r><success>false</success><message>No stock</message></r>", {}, "error_in_body"),
        ({}, '<rsp stat="fail" msg="No stock"/>', {}, "error_in_body"),
    ],
)
async def test_an_error_in_xml_is_a_refusal(sent, body, fields, code):
    error = await error_of(post(sent, body, **fields))
    assert (error.error_class, error.error_code) == (ErrorClass.PERMANENT, code)
    assert "No stock" in error.message


@pytest.mark.parametrize(
    ("body", "fields"),
    [(THANKS, {}), (THANKS, {"method": "DELETE"}), (THANKS, DECLARED), (SIGN_IN, FORM)],
)
async def test_a_web_page_does_not_confirm_a_write(body, fields):
    error = await error_of(post({"a": 1}, body, **fields))
    assert error.error_class is ErrorClass.TRANSIENT_UNKNOWN
    assert "`detect_errors: false`" in error.message


@pytest.mark.parametrize(
    ("sent", "body", "fields"),
    [
        ({}, envelope("<Report><Fault>Pump 3</Fault></Report>"), {}),
        ({}, fault("Client"), {"detect_errors": False}),
        ({}, "<r><success>true</success><errors/><failed>0</failed></r>", {}),
        ({}, "<errors/>", {}),
        ({}, "<ok", {}),
        ("<job><status>failed</status></job>", "<job><status>failed</status></job>", XML),
        ({}, SIGN_IN, {"method": "GET"}),
        ({"a": 1}, THANKS, FORM),
        ({}, THANKS, {"headers": {"Accept": "text/html"}}),
        ({}, THANKS, {"detect_errors": False}),
    ],
)
async def test_other_markup_is_a_result(sent, body, fields):
    assert (await post(sent, body, **fields)).values == (body,)


async def test_a_test_case_needs_no_responses_for_probes():
    step = a_step("{type: http.paginate, connection: c, by: page}").component
    step.require_whole_list()
    request = step.prepare(a_document({}), a_context())
    reply = await perform_all(step, mock([{"id": 1}], []), request, a_call(), asyncio.sleep)
    assert reply.values == ({"id": 1},)
