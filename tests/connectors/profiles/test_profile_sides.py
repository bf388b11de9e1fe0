"""Sync sides that name a profile's record type, and the versions that hold the profile."""

from dataclasses import replace

import pytest

from molecule.component.sync.sides import SyncWrite
from molecule.definition.imported import connector_file, file_writer, packaging
from molecule.definition.package import contents
from molecule.expression.names import Names
from molecule.model.errors import StepError
from molecule.model.sync.links import WriteKind
from molecule.sdk.testing.builders import make_call, make_client
from tests.connectors.openapi import shop
from tests.connectors.profiles import desk
from tests.connectors.profiles.desk import DESK, ERP

OTHER = "{list: /others, item: '/others/${id}', by: none}"


def build(target, more="", *, fields="subject: subject", source=OTHER, profile=DESK):
    record = f"source: {source}, target: {target}, match: {{code: code}}, fields: {{{fields}}}"
    step = f"id: it, type: sync, source: app, target: app, records: {{things: {{{record}{more}}}}}"
    return desk.build(f"steps:\n  - {{{step}}}\n", profile)


def record_of(built):
    return desk.opened(built).steps[0].config.anything("declaration").records[0]


async def requests_of(built, action, *responses):
    async with desk.serving(*responses) as server:
        client = make_client("http", f"{{base_url: '{server.url}', tls: 'off'}}")
        await client.open()

        async def send(perform, **_):
            return await perform(client, make_call())

        try:
            await action(record_of(built).sides[1].application.for_run(send, Names()))
        finally:
            await client.close()
        return server.requests


async def test_a_side_has_the_record_s_settings_and_its_own_win():
    built = build("{record: app.pages, params: {space: a/b}, list: {query: {n: 1}}}")
    sent = await requests_of(built, lambda side: side.list_page(None, None), [])
    assert sent == [("GET", "/spaces/a%2Fb/pages?language=en&n=1", None)]


async def test_a_side_sends_a_list_in_the_declared_style():
    pages = "{list: {query: {team: '${params.language}'}}, list_styles: {n: pipe, team: comma}}"
    profile = f"{DESK}overrides: {{records: {{pages: {pages}}}}}\n"
    side = "{record: app.pages, params: {space: s, language: [a, b]}, list: {path: /p, query: %s}}"
    built = build(side % "{n: [1, 5]}", profile=profile)
    sent = await requests_of(built, lambda side: side.list_page(None, None), [])
    assert sent == [("GET", "/p?team=a%2Cb&n=1%7C5", None)]
    for query, problem in {"{m: [1, 5]}": "declares no list", "{n: []}": "is empty"}.items():
        assert problem in str(build(side % query, profile=profile).findings)


async def test_overrides_change_a_record():
    profile = f"{DESK}overrides: {{records: {{tickets: {{wrap: null, create: /new}}}}}}\n"
    write = SyncWrite(WriteKind.CREATE, {"subject": "a"})
    built = build("{record: app.tickets}", profile=profile)
    assert not [one for one in built.warnings if "override" in str(one)]
    sent = await requests_of(built, lambda side: side.write([write]), {"id": 1})
    assert sent == [("POST", "/new", {"subject": "a"})]


def test_links_belong_to_the_parameters_that_select_the_records():
    def identity(params):
        return record_of(build(f"{{record: app.pages, params: {params}}}")).rules.identity

    assert identity("{space: a}") != identity("{space: b}")
    assert identity("{space: a}") == identity("{space: a, language: de}")


def test_declared_fields_give_their_types_and_spellings():
    record = record_of(build("{record: app.tickets}", fields="subject: a, urgent: b, other: c"))
    spelled = {one.name: one.empty[1].value for one in record.fields}
    assert spelled == {"code": False, "subject": False, "urgent": None, "other": False}
    assert record.sides[1].application.field_traits["urgent"].is_boolean


async def test_children_can_name_a_record():
    children = ", children: {notes: {source: notes, target: {record: app.notes}, match: {a: a}}}"
    built = build("{record: app.tickets}", children)
    sent = await requests_of(built, lambda side: side.get([7]), [], {"ticket": {"id": 7}})
    assert [path for _, path, _ in sent] == ["/tickets/7/notes", "/tickets/7"]


def test_an_odata_side_can_name_a_record():
    rows = "{record: app.rows, params: {table: Rows}}"
    record = record_of(build("{record: app.items}", source=rows, profile=ERP))
    assert [one.application.identity for one in record.sides] == ["Rows(id)", "Items(id)"]


@pytest.mark.parametrize(
    ("target", "fields", "message"),
    [
        ("{record: app.ticket}", "a: a", "did you mean app.tickets?"),
        ("{record: app.pages}", "a: a", "params.space is missing: The space."),
        ("{record: app.pages, params: {spaec: a}}", "a: a", "did you mean space?"),
        ("{record: app.tickets}", "number: a", "`number` of app.tickets is read-only"),
        ("{record: app.notes}", "a: a", "app.notes has no update request"),
        ("{record: app.tickets, wrapp: a}", "a: a", "did you mean wrap?"),
    ],
)
def test_lint_reports(target, fields, message):
    (finding,) = build(target, fields=fields).findings
    assert message in str(finding)


def test_a_version_holds_the_whole_profile():
    (version,) = build("{record: app.tickets}").versions
    assert contents(version.package)["files"]["connectors/app.yaml"] == DESK


def test_merging_profiles_keeps_the_last_and_reports_a_difference():
    changed = DESK.replace("state=all", "state=any")
    assert packaging.merge([DESK.encode(), f"# A comment\n{DESK}".encode()])[1]
    assert packaging.merge([DESK.encode(), changed.encode()]) == (changed, False)


def test_an_import_keeps_its_records_through_versions_merges_and_a_new_import():
    records = {"records": {"orders": {"list": "/orders", "by": "link"}}}
    overrides = {"records": {"orders": {"items": "all"}}}
    file = replace(shop.imported().file, overrides=overrides).with_sections(records)
    steps = ("type: shop.refund", "type: shop.listOrders", "type: shop.orders.list")
    versions = (shop.build(step, file).versions[0] for step in steps)
    copies = [contents(one.package)["files"]["connectors/shop.yaml"].encode() for one in versions]
    text, agree = packaging.merge(copies)
    merged = connector_file.read(text.encode())
    assert agree
    assert merged.api.operations.keys() == {"refund", "listOrders", "orders.list", "orders.create"}
    again = connector_file.read(file_writer.write(shop.imported(previous=file).file).encode())
    assert (
        merged.records
        == again.records
        == {"orders": records["records"]["orders"] | {"items": "all"}}
    )


async def test_a_side_s_computed_filters_follow_the_same_rules():
    pages = "{list: {query: {team: '${params.language}'}}, list_styles: {n: pipe, team: comma}}"
    profile = f"{DESK}overrides: {{records: {{pages: {pages}}}}}\n"
    side = """{record: app.pages, params: {space: s, language: '${["a", "b"]}'},
        list: {path: /p, query: {%s}}}"""

    async def listed(entry):
        built = build(side % entry, profile=profile)
        return await requests_of(built, lambda side: side.list_page(None, None), [])

    assert await listed("n: '${[1, 5]}'") == [("GET", "/p?team=a%2Cb&n=1%7C5", None)]
    for entry, problem in {"m: '${[1, 5]}'": "declares no list", "n: '${null}'": "empty"}.items():
        with pytest.raises(StepError, match=problem):
            await listed(entry)


@pytest.mark.parametrize(
    ("searched", "own", "is_refused"),
    [
        ("subject", "", True),
        ("code", "", False),
        ("subject", ", create: false", False),
        ("subject", ", find: {partial: false}", False),
    ],
)
def test_a_create_that_only_a_partial_list_would_guard_is_refused(searched, own, is_refused):
    find = f"{{find: {{fields: [{searched}], partial: true}}}}"
    profile = f"{DESK}overrides: {{records: {{tickets: {find}}}}}\n"
    findings = build(f"{{record: app.tickets{own}}}", profile=profile).findings
    assert ["create that record again" in str(one) for one in findings] == [True] * is_refused
