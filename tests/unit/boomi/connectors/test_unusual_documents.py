"""Missing input, empty bodies and error responses take the same paths as in Boomi."""

import pytest

from tests.unit.boomi import exports as x
from tests.unit.boomi.connectors.builders import chain, connector, generic, show, use

SERVICE = '<HttpSettings url="https://example.com/api"/>'
NO_DATA = ("", "<noaction/>")


@pytest.mark.parametrize("is_called", [False, True])
def test_a_start_connector_runs_without_input(imported, is_called):
    schedule = '{"@type": "ProcessSchedules", "processId": "main", "Schedule": [{"minutes": "0"}]}'
    result = imported(
        connector("http", SERVICE, get="<HttpGetAction/>"),
        chain(start=use("get")),
        x.process("caller", "call", x.call("main", "done"), x.RETURN) * is_called,
        files={"schedule.json": schedule},
    )
    result.check(
        process="start-main" if is_called else "main",
        input=[],
        answers={"run/start" if is_called else "start": {"status": 200, "body": "ok"}},
        expect={"documents": ["ok"]},
    )


def test_no_data_is_an_empty_json_request(imported):
    post = (
        '<HttpSendAction methodType="POST" dataContentType="application/json" '
        'returnResponses="true"/>'
    )
    result = imported(connector("http", SERVICE, post=post), chain(start=NO_DATA, post=use("post")))
    result.check(
        input=[], answers={"post": {"status": 200, "body": "ok"}}, expect={"documents": ["ok"]}
    )
    assert "may ignore submitted input" in result.reasons


def test_an_empty_response_stays_empty(imported):
    operations = {"get": "<HttpGetAction/>", "post": '<HttpSendAction methodType="POST"/>'}
    process = chain(get=use("get"), post=use("post"))
    imported(connector("http", SERVICE, **operations), process).check(
        answers={"get": {"status": 204}, "post": {"status": 204}}, expect={"documents": [""]}
    )


@pytest.mark.parametrize(("returns", "output"), [("true", "ok"), ("false", "a")])
def test_the_server_error_of_a_write_is_caught(imported, returns, output):
    post = f'<HttpSendAction methodType="POST" returnResponses="{returns}"/>'
    process = x.process(
        "main",
        "guard",
        x.shape("guard", "catcherrors", "<catcherrors/>", {"default": "post", "error": "show"}),
        x.shape("post", *use("post"), "done"),
        x.shape("show", *show("meta.base.catcherrorsmessage"), "done"),
        x.RETURN,
    )
    imported(connector("http", SERVICE, post=post), process).check(
        input=["a", "b"],
        answers={"post": [{"status": 200, "body": "ok"}, {"status": 500, "body": "down"}]},
        expect={"documents": [output, "Code 500: down|b"]},
    )


def test_a_rest_request_without_a_content_type_may_be_xml(imported):
    post = generic('customOperationType="POST"')
    imported(connector("a-rest-prod", generic(), post=post), chain(post=use("post"))).check(
        input=["<a/>"],
        answers={"post": {"status": 204}},
        expect={"effects": [{"step": "post", "sent": "<a/>"}]},
    )


def test_a_json_listener_refuses_a_form(imported):
    listen = '<WebServicesServerListenAction objectName="a" inputType="singlejson"/>'
    process = chain(start=use("listen", attributes='connectorType="wss"'))
    imported(x.operation("listen", listen), process).check(
        input=[{'{"n": 1}': ""}],
        trigger={"headers": {"content-type": "application/x-www-form-urlencoded"}},
        expect={"state": "FAILED"},
    )


NESTED = x.json_profile(
    "source",
    f'<JSONObjectEntry key="2" name="data"><JSONObject>{x.entry(3, "number")}</JSONObject>'
    f"</JSONObjectEntry>{x.entry(4, 'lines', items=x.entry(5, 'sku'))}",
)
XML = x.component(
    "source",
    "profile.xml",
    '<XMLProfile><DataElements><XMLElement key="1" name="r"><XMLElement key="3" name="number"/>'
    "</XMLElement></DataElements></XMLProfile>",
)


@pytest.mark.parametrize(
    ("profile", "key", "good", "bad"),
    [
        (NESTED, 3, {"data": {"number": "7"}}, {"data": {"error": "expired"}}),
        (NESTED, 5, {"lines": [{"sku": "7"}]}, {"lines": [{"error": "expired"}]}),
        (XML, 3, "<r><number>7</number></r>", "<r><error>expired</error></r>"),
    ],
    ids=["nested", "list", "xml"],
)
@pytest.mark.parametrize("has_function", [False, True])
def test_a_map_fails_a_document_without_its_fields(
    imported, *, profile, key, good, bad, has_function
):
    wires = ([], [("WhitespaceTrim", [key], 2, "")]) if has_function else ([(key, 2)], [])
    process = chain(convert=("map", '<map mapId="convert"/>'))
    result = imported(profile, x.ORDER, x.mapping("convert", "source", "order", *wires), process)
    result.check(input=[good], expect={"documents": [{"id": "7"}]})
    result.check(input=[bad], expect={"state": "FAILED"})
