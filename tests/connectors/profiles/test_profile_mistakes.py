"""A mistake in a profile is an error at its line, and never a wrong result."""

import json

import pytest
import yaml

from molecule.definition.imported.components import ImportedConnectors
from molecule.sdk.testing.builders import installed_components
from tests.connectors.profiles import desk
from tests.connectors.profiles.desk import DESK, ERP, run

UNRELATED = "steps: [{id: it, type: log, message: x}]\n"


def loaded(text):
    return ImportedConnectors.of({"connectors/app.yaml": text.encode()}, installed_components())


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("wrap: ticket", "wrapp: ticket", "unknown field wrapp"),
        ("webhooks:", "webhoks:", "unknown field webhoks"),
        ("urgent: boolean", "urgent: bool", "unknown type bool"),
        ("by: link, empty", "by: links, empty", "did you mean link?"),
        ("  notes:", "  pages: # again", "records.pages: is written twice"),
        ("wrap: ticket", "items: data", "records.tickets.items: is written twice"),
        ("{address}/api", "{adress}/api", "did you mean address?"),
        ("{address}/api", "${address}/api", "write {address} without the $"),
        ('"{key}"', '"{token}"', "{token} is not in `ask` or `credentials`"),
        ("/pages/${id}", "/pages/{id}", "item: {id} would be sent as it is; write ${id}"),
        ("/pages/${id}", "/pages/id", "item: never uses its input"),
        ("/pages/${id}", "/pages/${number}", "${number} has no value here"),
        ("code=${value}", "code={value}", "write ${value}"),
        ("code=${value}", "code=1", "find: never uses its input"),
        ("&after=${since}", "", "changes: never uses its input"),
        ("${since}", "${snice}", "did you mean ${since}?"),
        ("${params.space}", "${params.spce}", "did you mean ${params.space}?"),
        ("${params.space}", "${space}", "did you mean ${params.space}?"),
        ("${params.space}", "{space}", "did you mean ${params.space}?"),
        ("${parent}/notes\n", "{parent}/notes\n", "write ${parent}"),
        ("delete: true", "create: {body: {a: 1}}", "never uses the record's fields"),
        ("update: false", "first: 2", "would skip the first records"),
        ("${ticket}/close", "{ticket}/close", "write ${ticket}"),
        (', limit: "${limit}"', "", "never uses the input limit"),
        ('"{tenant}"', '"{tenat}"', "did you mean tenant?"),
    ],
)
def test_lint_reports_the_line_although_no_process_uses_the_profile(old, new, message):
    (finding,) = desk.build(UNRELATED, DESK.replace(old, new, 1)).findings
    assert message in finding.what
    assert (finding.file, finding.line) == (
        "connectors/app.yaml",
        DESK[: DESK.index(old)].count("\n") + 1,
    )


def test_an_error_in_an_override_points_there():
    text = f"{ERP}overrides:\n  records:\n    items:\n      key: 5\n"
    (finding,) = loaded(text).findings
    assert (finding.line, finding.column) == (text.count("\n"), 7)


def test_a_profile_in_json_cannot_repeat_a_key():
    text = json.dumps(yaml.safe_load(DESK))
    assert not loaded(text).findings
    (finding,) = loaded(text.replace('"notes"', '"pages"')).findings
    assert "records.pages: is written twice" in finding.what


def test_an_import_that_repeats_a_key_still_loads():
    imported = loaded("protocol: openapi\ntitle: A\ntitle: B\n")
    assert imported.files["app"][1].api.title == "B"
    assert [(one.line, one.where) for one in imported.warnings] == [(3, "title")]


@pytest.mark.parametrize(
    ("target", "is_error"),
    [
        ("list: /a, item: '/a/${id}', by: none", False),
        ("record: app.tickets", True),
    ],
)
def test_a_side_that_sends_a_placeholder_is_reported(target, is_error):
    built = desk.build(
        "steps:\n  - {id: it, type: sync, source: app, target: app, records: {things: {"
        "source: {list: '/b?fields=author{id}', item: '/b/${id}', by: none}, "
        f"target: {{{target}, find: '/a?name={{value}}'}}, "
        "match: {code: code}, fields: {subject: subject}}}}\n"
    )
    assert bool(built.findings) == is_error
    (finding,) = (one for one in (*built.findings, *built.warnings) if "as it is" in one.what)
    assert finding.where.endswith("target.find")
    assert finding.hint == "write ${value}"


def test_a_list_needs_its_paging_style():
    (finding,) = loaded(DESK.replace("by: link, empty", "empty")).findings
    assert "records.tickets.list: `by` is missing" in finding.what


def issues(settings=""):
    record = f"list: /issues, item: '/issues/${{id}}', by: page, delete: true, {settings}"
    return f"protocol: http\nrecords:\n  issues: {{{record}}}\n"


WRITES = ["update, record_id: 7, values: {title: a}", "delete, record_id: 7"]
OTHER = {"id": 12, "number": 7}


@pytest.mark.parametrize("step", WRITES)
async def test_a_write_checks_the_record_that_its_id_addresses(step):
    step, waived = f"type: app.issues.{step}", issues("check_id: false")
    for profile in (issues(), f"{waived}overrides: {{records: {{issues: {{id: id}}}}}}"):
        outcome, requests = await run(step, OTHER, OTHER, profile=profile)
        assert (outcome.state, requests) == ("FAILED", [("GET", "/issues/7", None)])
        assert "check `id`" in str(outcome.error)
    outcome, requests = await run(step, OTHER, OTHER, profile=issues("id: number"))
    assert (outcome.state, len(requests)) == ("COMPLETED", 2)
    outcome, [(method, _, _)] = await run(step, {"id": 7}, profile=waived)
    assert (outcome.state, method) in (("COMPLETED", "PATCH"), ("COMPLETED", "DELETE"))


@pytest.mark.parametrize("step", WRITES)
async def test_a_record_that_cannot_be_read_is_checked_in_the_response(step):
    outcome, requests = await run(f"type: app.issues.{step}", OTHER, profile=issues("get: false"))
    assert (outcome.state, len(requests)) == ("FAILED", 1)
    assert "the record whose `id` is 12" in str(outcome.error)


@pytest.mark.parametrize(
    ("settings", "message"), [("", "there is no record 7"), ("check_id: false", "may not exist")]
)
async def test_a_missing_record_is_not_blamed_on_the_method(settings, message):
    outcome, _ = await run(f"type: app.issues.{WRITES[0]}", (404, {}), profile=issues(settings))
    assert message in str(outcome.error)
    assert "PUT" not in str(outcome.error)


async def listed(*pages, total, settings=""):
    def respond(request):
        at = int(request.query["page"]) - ("first: 0" not in settings)
        return 200, [{"id": n, "page": at} for n in pages[at]], {"X-Total-Count": str(total)}

    return (await run("type: app.issues.list", respond, profile=issues(settings)))[0]


@pytest.mark.parametrize("pages", [([3, 4], [5], []), ([1, 2], [3, 1], [4], [])])
async def test_a_list_fails_if_it_lacks_records_unless_its_total_is_no_count(pages):
    assert "of 5 items" in str((await listed(*pages, total=5)).error)
    outcome = await listed(*pages, total=5, settings="total: false")
    assert [one["id"] for one in outcome.values] == sorted({n for ids in pages for n in ids})


async def test_a_list_outputs_each_record_once():
    outcome = await listed([1, 2, 3, 4, 5], [1, 2], [3, 4], [5], [], total=5, settings="first: 0")
    assert (outcome.state, [one["id"] for one in outcome.values]) == ("COMPLETED", [1, 2, 3, 4, 5])


async def test_a_list_fails_if_it_cannot_tell_which_records_repeat():
    outcome = await listed(range(4_200), [0, 1], total=4_200, settings="first: 0")
    assert "first records again" in str(outcome.error)
    page = [{"id": 1, "number": 1}, {"id": 1, "number": 2}]
    outcome, _ = await run("type: app.issues.list", page, [], profile=issues())
    assert "different records have the same `id`" in str(outcome.error)
