"""The steps that a profile's record types and operations define."""

import json
import uuid

import pytest

from molecule.config import Limits
from molecule.model.effect import Effect
from molecule.model.errors import StepError
from molecule.rehearsal import suite
from molecule.sdk.testing.builders import (
    installed_components,
    make_call,
    make_client,
    make_context,
    make_document,
)
from tests.connectors.profiles import desk
from tests.connectors.profiles.desk import DESK, ERP, run

GUID = "0f8fad5b-d9cb-469f-a165-70867728950e"
EMPTY = {"number": None, "subject": None, "urgent": None}


def build(step, profile=DESK):
    return desk.build(f"steps:\n  - {{id: it, connection: app, {step}}}\n", profile)


async def test_a_list_has_all_pages_and_null_for_nothing():
    first = {"tickets": [{"id": 1, "subject": False, "urgent": False, "other": False}]}
    outcome, requests = await run(
        "type: app.tickets.list, query: {state: '${state}'}",
        (200, first, {"Link": "</tickets?after=t2>; rel=next"}),
        {"tickets": [{"id": 2}]},
        document={"state": "a&b"},
    )
    assert outcome.values == [EMPTY | {"id": 1, "urgent": False, "other": False}, EMPTY | {"id": 2}]
    assert [path for _, path, _ in requests] == ["/tickets?state=a%26b", "/tickets?after=t2"]


async def test_a_list_does_not_stop_at_100_pages():
    pages = [
        (200, {"tickets": [{"id": n}]}, {"Link": f"</tickets?after={n}>; rel=next"})
        for n in range(101)
    ]
    outcome, _ = await run("type: app.tickets.list", *pages, {"tickets": []})
    assert [one["id"] for one in outcome.values] == list(range(101))


@pytest.mark.parametrize(
    ("settings", "after"),
    [
        ("since: '2026-03-01T11:00:00+01:00'", "2026-03-01T10%3A00%3A00Z"),
        ("since: '2026-03-01T10:00:00Z', cursor: at", "2026-03-01T09%3A59%3A59Z"),
    ],
)
async def test_changes_are_requested_in_utc(settings, after):
    page = {"tickets": [{"id": 1, "at": "2026-03-02T00:00:00Z"}]}
    outcome, requests = await run(f"type: app.tickets.list, {settings}", page)
    assert [one["id"] for one in outcome.values] == [1]
    assert requests == [("GET", f"/tickets?state=all&after={after}", None)]


async def test_values_stay_text_in_paths_and_queries():
    value = {"x": "a/b?c=${d}&"}
    text = "a%2Fb%3Fc%3D%24%7Bd%7D%26"
    for step, response, path in (
        ("tickets.find, value: '${x}'", {"tickets": []}, f"/tickets?code={text}"),
        ("pages.list, space: '${x}'", [], f"/spaces/{text}/pages?language=en"),
        ("notes.get, parent: 1, record_id: '${x}'", {"id": value["x"]}, f"/tickets/1/notes/{text}"),
    ):
        outcome, requests = await run(f"type: app.{step}", response, document=value)
        assert (outcome.state, requests) == ("COMPLETED", [("GET", path, None)])


@pytest.mark.parametrize("record_id", ["", None, "..", {"a": 1}])
async def test_an_id_that_names_no_record_sends_nothing(record_id):
    step = "type: app.tickets.delete, record_id: '${id}'"
    outcome, requests = await run(step, document={"id": record_id})
    assert (outcome.state, requests) == ("FAILED", [])


async def test_get_unwraps_and_fails_for_a_missing_record_unless_optional():
    step = "type: app.tickets.get, record_id: 7"
    assert (await run(step, {"ticket": {"id": 7}}))[0].values == [EMPTY | {"id": 7}]
    assert "there is no record 7" in str((await run(step, (404, {})))[0].error)
    assert (await run(f"{step}, optional: true", (404, {})))[0].values == [None]
    assert (await run(f"{step}, optional: true", {"ok": False}))[0].state == "FAILED"


async def test_create_sends_the_document_with_a_key_and_returns_the_record():
    outcome, [(method, path, body)] = await run(
        "type: app.tickets.create, output: replace",
        (201, {"ticket": {"id": 7, "subject": "Help"}}),
        document={"subject": None, "extra": None},
    )
    assert (method, body) == ("POST", {"ticket": {"subject": False, "extra": False}})
    assert uuid.UUID(path.removeprefix("/tickets?request="))
    assert outcome.values == [{"id": 7, "subject": "Help"}]


async def test_create_returns_the_id_of_a_location():
    step = "type: app.tickets.create, output: replace"
    outcome, _ = await run(step, (201, None, {"Location": "/tickets/9"}))
    assert outcome.values == [{"id": "9"}]


async def test_an_update_that_replaces_keeps_the_other_fields():
    page = {"id": 3, "revision": 5, "text": "old", "meta": {"a": 1, "b": 2}}
    step = "type: app.pages.update, space: s, record_id: 3, values: {meta: {a: 9}}"
    outcome, requests = await run(step, page, {})
    assert outcome.state == "COMPLETED"
    assert requests[1] == ("PUT", "/spaces/s/pages/3", page | {"meta": {"a": 9, "b": 2}})
    outcome, requests = await run(f"{step}, version: 4", page, (409, {}))
    assert requests[1][2]["revision"] == 4
    assert "has changed since" in str(outcome.error)


@pytest.mark.parametrize(
    ("revision", "text"), [(4, "the page is locked"), (5, "has changed since")]
)
async def test_a_412_is_a_conflict_only_if_the_record_has_changed(revision, text):
    page = {"id": 3, "revision": 4, "text": "old"}
    step = "type: app.pages.update, space: s, record_id: 3, values: {text: new}, version: 4"
    refusal = (412, {"message": "the page is locked"})
    outcome, requests = await run(step, page, refusal, page | {"revision": revision})
    assert [method for method, *_ in requests] == ["GET", "PUT", "GET"]
    assert text in str(outcome.error)


async def test_verify_finds_a_write_whose_response_was_lost():
    outcome, requests = await run(
        "type: app.close, ticket: 7, verify: {steps: [{id: check, type: app.tickets.find, "
        "connection: app, value: x}], done_if: count > 0, not_done_if: count = 0}",
        (500, {}),
        {"tickets": [{"id": 7}]},
    )
    assert outcome.state == "COMPLETED"
    assert [method for method, _, _ in requests] == ["POST", "GET"]


async def test_operations_leave_out_omitted_inputs_and_select_their_result():
    outcome, requests = await run("type: app.search, text: hi", {"hits": [{"n": 1}]})
    assert (outcome.values, requests) == ([{"n": 1}], [("POST", "/search", {"q": "hi"})])
    outcome, requests = await run("type: app.close, ticket: 7, output: replace", {"ticket": 7})
    assert (outcome.values, requests) == ([7], [("POST", "/tickets/7/close", {})])


async def test_odata_records_and_operations_quote_their_values():
    page = {"value": [{"id": GUID, "Until": "0001-01-01"}]}
    for step, path in (
        ("named, name: '${x}'", "/Items?$filter=Name%20eq%20%27a%27%27b%27"),
        ("items.find, match: {Name: '${x}'}", "/Items?$filter=Name%20eq%20%27a%27%27b%27"),
        ("rows.list, table: Rows", "/Rows"),
        (
            "items.list, since: '2026-03-01T10:00:00Z'",
            "/Items?$filter=Modified%20ge%202026-03-01T10%3A00%3A00Z",
        ),
    ):
        outcome, requests = await run(f"type: app.{step}", page, document={"x": "a'b"}, profile=ERP)
        assert requests == [("GET", path, None)]
    assert outcome.values == [{"id": GUID, "Name": None, "Until": None}]
    step = f"type: app.items.update, record_id: {GUID}, values: {{Until: null}}"
    _, requests = await run(step, {}, profile=ERP)
    assert requests == [("PATCH", f"/Items({GUID})", {"Until": "0001-01-01"})]


@pytest.mark.parametrize(
    ("step", "effect"),
    [
        ("search, text: a", Effect.PURE),
        ("tickets.create", Effect.IDEMPOTENT),
        ("pages.create, space: s", Effect.ONCE),
        ("tickets.update, record_id: 1", Effect.ONCE),
        ("pages.update, space: s, record_id: 1", Effect.IDEMPOTENT),
    ],
)
def test_effects_follow_the_method_and_the_key(step, effect):
    assert desk.opened(build(f"type: app.{step}")).steps[0].effect is effect


@pytest.mark.parametrize(
    ("step", "message"),
    [
        ("tickets.lst", "did you mean app.tickets.list?"),
        ("notes.update", "unknown step type"),
        ("pages.delete", "unknown step type"),
        ("pages.list", "space is missing"),
        ("pages.list, space: s, since: '2026-01-01'", "cannot list changes by time"),
        ("tickets.create, values: {urgent: true}", "subject is missing"),
        ("tickets.update, record_id: 1, values: {number: 1}", "read-only"),
        ("tickets.update, record_id: 1, values: {urgent: often}", "got a string"),
    ],
)
def test_lint_reports(step, message):
    built = build(f"type: app.{step}")
    assert message in str([*map(str, (*built.findings, *built.warnings))])


def test_fields_that_the_profile_does_not_declare_pass_through():
    built = desk.build(
        "steps:\n  - {id: it, connection: app, type: app.tickets.list}\n"
        "  - {id: set, connection: app, type: app.tickets.update, record_id: '${id}', "
        "values: {colour: '${shade}'}, effect: idempotent}\n"
    )
    assert not built.findings
    assert not [one for one in built.warnings if "shade" in str(one) or "colour" in str(one)]


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("wrap: ticket", "wrapp: ticket", "records.tickets.wrapp: unknown field wrapp; did you"),
        ("urgent: boolean", "urgent: bool", "records.tickets.fields.urgent: unknown type bool"),
        ("/tickets/${id}", "/tickets/${id", "records.tickets.item: ${ has no closing }"),
        ("/tickets/${id}", "/${$environment.x}/${id}", "records.tickets: a profile cannot read"),
        ("items: hits", "itms: hits", "operations.search.binding.itms: unknown field"),
        ("maturity: mock", "maturity: good", "application.maturity: must be one of"),
        ("{query: request,", "{", "records.tickets.idempotency_key: must have either"),
        ("delete: true", "effects: {create: pure}", "effects.create: reads are pure"),
    ],
)
def test_an_error_names_its_path_in_the_file(old, new, message):
    first = build("type: app.tickets.list", DESK.replace(old, new, 1)).findings[0]
    assert first.file == "connectors/app.yaml"
    assert message in first.what


async def test_a_test_case_answers_for_the_application():
    files = desk.repository(
        "steps:\n  - {id: all, type: app.tickets.list, connection: app}\n"
        "  - {id: add, type: app.tickets.create, connection: app, values: {subject: '${subject}'},"
        " output: replace}\n"
    )
    answers = {
        "all": [{"status": 200, "body": {"tickets": [{"id": 1, "subject": "a"}]}}],
        "add": [{"status": 201, "body": {"ticket": {"id": 2, "subject": "a"}}}],
    }
    case = {"name": "copy", "input": [{}], "answers": answers}
    case["expect"] = {"documents": [{"id": 2, "subject": "a"}]}
    files["tests/p.yaml"] = json.dumps({"process": "p", "cases": [case]}).encode()
    report = await suite.run(files, installed_components(), Limits())
    assert not report.findings
    assert [result.problems for result in report.results] == [()]


async def test_a_list_fails_on_signs_of_further_pages():
    step = desk.opened(build("type: app.tickets.list")).steps[0].component
    async with desk.serving({"tickets": [{"id": 1}], "has_more": True}) as server:
        client = make_client("http", f"{{base_url: '{server.url}', tls: 'off'}}")
        await client.open()
        request = step.prepare(make_document({}), make_context())
        with pytest.raises(StepError, match="has_more"):
            await step.perform(client, request, make_call())
        await client.close()


async def test_an_odata_operation_is_ordered_by_the_inputs_of_its_key():
    step = "type: app.rename, item: '${n}', name: '${text}'"
    _, requests = await run(step, {}, document={"n": 7, "text": "a"}, profile=ERP)
    assert requests == [("PATCH", "/Items(7)", {"Name": "a"})]
    (source,) = desk.opened(build(step, ERP)).steps[0].writes.key_sources
    assert source.includes("n")
