"""Steps and sync sides convert values to and from the types that a profile declares."""

import json
from urllib.parse import unquote

import pytest

from molecule.component.conversions.declared_values import DeclaredValues
from molecule.component.sync.field_rules import FieldTraits
from molecule.component.sync.sides import LineWrite, SyncWrite
from molecule.expression.names import Names
from molecule.model.sync.links import WriteKind
from molecule.model.types.exact_number import ExactNumber, SpelledFloat
from tests.connectors.profiles.desk import DESK, ERP, run
from tests.connectors.profiles.test_profile_sides import build, record_of, requests_of

FIELDS = "urgent: boolean\n      price: decimal\n      cost.net: decimal\n      hours: number"
PLAIN = DESK.replace("urgent: boolean", FIELDS).replace(
    "    update: false\n", "    update: false\n    fields: {fee: decimal, done: boolean}\n"
)
STRINGS, NUMBERS = (
    PLAIN.replace("defaults: {", f"defaults: {{decimals: {form}, ") for form in ("string", "number")
)
SEARCH = {
    "subject": 7.0,
    "price": "19.90",
    "cost.net": 0.1,
    "urgent": 1,
    "due": "2026-03-01T00:00:00",
}
SEARCHES = [
    (STRINGS, {"price": "19.90", "cost": {"net": "0.1"}}),
    (NUMBERS, {"price": 19.9, "cost": {"net": 0.1}}),
]
OPERATION = """\
  book:
    effect: pure
    inputs:
      code: {schema: {type: string}}
      day: {schema: {type: [string, "null"], format: date}}
      total: {schema: {type: [number, string]}}
      lines: {schema: {type: array, items: {$ref: "#/schemas/line"}}}
      other: {}
    binding:
      path: /book
      body:
        {code: "${code}", day: "${day}", total: "${total}", lines: "${lines}", other: "${other}"}
      %s
schemas:
  line:
    properties:
      hours: {type: number}
      ids: {items: {type: integer}}
      next: {$ref: "#/schemas/line"}
"""


def searching(profile, find='{body: "${match}"}'):
    profile = profile.replace("hours: number", "hours: number\n      due: date")
    return profile.replace("find: /tickets?code=${value}", f"find: {find}")


@pytest.mark.parametrize(
    ("kind", "value", "expected"),
    [
        *(("boolean", one, True) for one in (1, "1", "true")),
        *(("boolean", one, False) for one in (0, "0", "false")),
        *(("boolean", one, one) for one in (2, "yes", "", [1])),
        *(("integer", one, -12) for one in ("-12", -12.0, "-12.00")),
        *(("integer", one, one) for one in ("007", "1.5", 1.5, "me", True)),
        ("number", "2.50", 2.5),
        ("number", "1:30", "1:30"),
        ("string", 19.99, "19.99"),
        ("string", 1e-7, "0.0000001"),
        ("string", 7.0, "7"),
        ("string", ExactNumber("12345678901234567.89"), "12345678901234567.89"),
        ("string", False, False),
        ("decimal", "1.50", "1.50"),
        ("decimal", 1.5, 1.5),
    ],
)
def test_only_a_value_with_one_meaning_is_converted(kind, value, expected):
    declared = DeclaredValues({"a": {"type": kind}})
    for result in (declared.read({"a": value}), declared.written({"a": value})):
        assert (result["a"], type(result["a"])) == (expected, type(expected))


@pytest.mark.parametrize(
    ("form", "value", "sent", "read"),
    [
        ("iso", "2026-03-01T10:00:00", "2026-03-01T10:00:00", "2026-03-01T10:00:00Z"),
        ("sql", "2026-03-01 10:00:00", "2026-03-01 10:00:00", "2026-03-01T10:00:00Z"),
        ("sql", "2026-03-01T00:30:00+01:00", "2026-02-28 23:30:00", "2026-02-28T23:30:00Z"),
        ("sql", "2026-03-01T10:00:00.5Z", "2026-03-01 10:00:00", "2026-03-01T10:00:00.500000Z"),
        *(("iso", x, x, x) for x in ("2026-03-01", "0000-00-00 00:00:00", "soon", "", False)),
    ],
)
def test_a_time_in_utc_is_read_with_an_offset_and_sent_without(form, value, sent, read):
    declared = DeclaredValues({"a": {"type": "timestamptz", "utc_as": form}})
    assert (declared.written({"a": value}), declared.read({"a": value})) == (
        {"a": sent},
        {"a": read},
    )


def test_the_spelling_of_nothing_is_kept():
    assert DeclaredValues({"a": {"type": "string", "empty": 0}}).written({"a": 0}) == {"a": 0}


@pytest.mark.parametrize("step", ["create", "update, record_id: 7"])
@pytest.mark.parametrize(
    ("profile", "price", "net"),
    [(STRINGS, "19.99", "0.10"), (NUMBERS, 19.99, 0.1), (PLAIN, 19.99, "0.10")],
    ids=["string", "number", "undeclared"],
)
async def test_a_step_sends_the_declared_forms(step, profile, price, net):
    values = {"subject": 5, "price": 19.99, "cost": {"net": "0.10"}, "hours": "2.5", "other": 1.5}
    _, sent = await run(f"type: app.tickets.{step}", (201, None), document=values, profile=profile)
    expected = {"subject": "5", "price": price, "cost": {"net": net}, "hours": 2.5, "other": 1.5}
    assert sent[0][2] == {"ticket": expected}


async def test_a_step_reads_the_declared_types():
    page = {"tickets": [{"id": "1", "urgent": 1}, {"id": 2, "urgent": 0}]}
    outcome, _ = await run("type: app.tickets.list", page)
    assert repr([(one["id"], one["urgent"]) for one in outcome.values]) == "[(1, True), (2, False)]"
    assert outcome.documents[0].types["urgent"] == "boolean"


async def test_an_odata_step_converts_in_both_directions():
    profile = ERP.replace("Name: string", "Name: string, Price: decimal, Stock: integer")
    values, entity = {"Name": 5, "Price": "19.99"}, {"id": 1, "Stock": "3"}
    step = "type: app.items.create, output: replace"
    outcome, sent = await run(step, (201, entity), document=values, profile=profile)
    assert (sent[0][2], outcome.values[0]["Stock"]) == ({"Name": "5", "Price": 19.99}, 3)


async def test_a_side_converts_records_and_their_lines():
    children = (
        ", children: {notes: {source: notes, target: {record: app.notes}, match: {fee: fee}}}"
    )
    built, records = build("{record: app.tickets}", children, profile=STRINGS), []

    async def write_and_read(side):
        line = LineWrite(WriteKind.CREATE, {"fee": 0.1})
        await side.write([SyncWrite(WriteKind.CREATE, {"cost.net": 19.99, "notes": [line]})])
        records.extend(await side.get([7]))

    ticket, note = {"ticket": {"id": 7, "urgent": 1}}, {"id": 1, "done": 0}
    sent = await requests_of(built, write_and_read, ticket, note, [note], ticket)
    bodies = [body for method, _, body in sent if method == "POST"]
    assert bodies == [{"ticket": {"cost": {"net": "19.99"}}}, {"fee": "0.1"}]
    assert records[0].values["urgent"] is True
    assert records[0].values["notes"][0]["done"] is False


@pytest.mark.parametrize(
    ("value", "sent"),
    [
        *((f"2026-03-01{x}", "2026-03-01") for x in ("", " 00:00:00", "T00:00:00.000+01:00")),
        *((one, one) for one in ("2026-03-01T00:00:01", "2026-03-01T00:00:00.5Z", 20260301)),
    ],
)
def test_a_date_is_sent_without_the_time_only_at_midnight(value, sent):
    declared = DeclaredValues({"a": {"type": "date"}})
    assert (declared.written({"a": value}), declared.read({"a": value})) == (
        {"a": sent},
        {"a": value},
    )


@pytest.mark.parametrize(("profile", "decimals"), SEARCHES, ids=["string", "number"])
async def test_a_step_and_a_side_search_for_the_declared_forms(profile, decimals):
    page, profile = {"tickets": [{"id": 1, "subject": "7"}, {"id": 2}]}, searching(profile)
    step = "type: app.tickets.find, match: '${x}'"
    outcome, by_step = await run(step, page, document={"x": SEARCH}, profile=profile)
    built = build("{record: app.tickets}", profile=profile)
    by_side = await requests_of(built, lambda side: side.find([SEARCH]), {"tickets": []})
    expected = {"subject": "7", "urgent": True, "due": "2026-03-01", **decimals}
    for sent in (by_step, by_side):
        assert json.dumps(sent[0][2], sort_keys=True) == json.dumps(expected, sort_keys=True)
    assert [one["id"] for one in outcome.values] == [1]


@pytest.mark.parametrize(
    ("fields", "sent"), [("price", 19.9), ("price, hours", 19.9), ("price, subject", "19.90")]
)
async def test_a_single_value_is_converted_if_its_fields_agree(fields, sent):
    profile = searching(NUMBERS, f'{{fields: [{fields}], body: {{q: "${{value}}"}}}}')
    _, requests = await run(
        "type: app.tickets.find, value: '19.90'", {"tickets": []}, profile=profile
    )
    assert requests[0][2] == {"q": sent}


async def test_an_odata_search_has_the_literals_of_the_declared_types():
    profile = ERP.replace("Name: string", "Name: string, Stock: integer, At: timestamptz, By: uuid")
    by = "00000000-0000-0000-0000-00000000000a"
    at, until = "2026-03-01T11:00:00+01:00", "2026-03-01T00:00:00"
    match = {"At": at, "By": by, "Name": 5, "Stock": "3", "Until": until}
    step = "type: app.items.find, match: '${x}'"
    _, sent = await run(step, {"value": []}, document={"x": match}, profile=profile)
    assert unquote(sent[0][1]) == (
        f"/Items?$filter=At eq 2026-03-01T10:00:00Z and By eq {by} and Name eq '5' and "
        "Stock eq 3 and Until eq 2026-03-01"
    )


@pytest.mark.parametrize("paging", ["", "by: none"])
@pytest.mark.parametrize(
    ("profile", "total"), [(STRINGS, "19.90"), (NUMBERS, 19.9)], ids=["string", "number"]
)
async def test_an_operation_sends_the_forms_of_its_input_schemas(profile, total, paging):
    lines = [{"hours": "2.50", "ids": ["1", None]}, {"hours": None}]
    given = {
        "code": 7,
        "day": "2026-03-01T00:00:00Z",
        "total": "19.90",
        "lines": lines,
        "other": "1",
    }
    step = "type: app.book, " + ", ".join(f"{name}: '${{{name}}}'" for name in given)
    _, sent = await run(step, [], document=given, profile=profile + OPERATION % paging)
    lines = [{"hours": 2.5, "ids": [1, None]}, {"hours": None}]
    assert sent[0][2] == {
        "code": "7",
        "day": "2026-03-01",
        "total": total,
        "lines": lines,
        "other": "1",
    }


async def test_an_odata_operation_converts_its_inputs():
    profile = ERP.replace("{name: {required: true}}", "{name: {schema: {type: string}}}")
    step = "type: app.named, name: '${x}'"
    _, sent = await run(step, {"value": []}, document={"x": 5}, profile=profile)
    assert unquote(sent[0][1]) == "/Items?$filter=Name eq '5'"


@pytest.mark.parametrize(
    ("target", "profile", "message"),
    [
        ("{record: app.tickets}", STRINGS.replace("ls: string", "ls: text"), "string or number"),
        ("{record: app.tickets, on_create: {number: '1'}}", DESK, "`number` of app.tickets is"),
    ],
    ids=["decimals", "on_create"],
)
def test_lint_reports(target, profile, message):
    assert message in str(build(target, profile=profile).findings[0])


HTML = DESK.replace("string, required: true", "string, html: true")


async def test_a_step_writes_an_html_field_escaped_and_reads_it_plain():
    stored = {"subject": "Q&amp;A &lt;new&gt;", "note": "a&amp;b"}
    plain = stored | {"subject": "Q&A <new>"}
    step, response = "type: app.tickets.create, output: replace", {"ticket": {"id": 1, **stored}}
    outcome, sent = await run(step, response, document=plain, profile=HTML)
    assert sent[0][2] == {"ticket": stored}
    assert plain.items() <= outcome.values[0].items()


async def test_a_side_reads_an_html_field_plain_and_a_replacement_keeps_its_escapes():
    stored = {"id": 1, "subject": "Q&amp;A &lt;new&gt;"}

    async def change_another_field(side):
        (record,) = await side.get([1])
        assert record.values["subject"] == "Q&A <new>"
        await side.write([SyncWrite(WriteKind.UPDATE, {"code": "b"}, record)])

    built = build("{record: app.tickets, update: {method: PUT}}", profile=HTML)
    sent = await requests_of(built, change_another_field, {"ticket": stored}, {})
    assert sent[1][2] == {"ticket": stored | {"code": "b"}}


def rule_for(fields, profile=DESK):
    """Return the rule of the field `fee`, whose source has the decimal columns `fee` and `net`."""
    record = record_of(build("{record: app.tickets}", fields=fields, profile=profile))
    record.sides[0].learn(dict.fromkeys(("fee", "net"), FieldTraits(is_decimal=True)))
    return next(one for one in record.fields if one.name == "fee").bind(Names(), record.sides)


@pytest.mark.parametrize(
    ("profile", "source", "sent"),
    [(STRINGS, "fee", "19.90"), (STRINGS, "weight", 19.9), (NUMBERS, "fee", 19.9)],
    ids=["string", "untyped", "number"],
)
def test_a_sync_sends_an_undeclared_decimal_in_the_form_of_the_profile(profile, source, sent):
    assert rule_for(f"fee: {source}", profile).spelled(1, SpelledFloat("19.90")) == sent


@pytest.mark.parametrize(
    ("expression", "sent"), [("net * 2", "5"), ("net / 2", "1.25"), ("net > 1 ? 2 : 3", 2)]
)
def test_a_sync_sends_a_computed_decimal_in_the_form_of_the_profile(expression, sent):
    rule = rule_for(f"fee: '{expression}'", STRINGS)
    assert rule.spelled(1, rule.read[0]({"net": 2.5})) == sent


def test_a_sync_sends_the_decimals_of_on_create_in_the_form_of_the_profile():
    side = "{record: app.tickets, on_create: {fee: net * 2, count: '2', hours: net}}"
    record = record_of(build(side, profile=STRINGS))
    record.sides[0].learn({"net": FieldTraits(is_decimal=True)})
    values = record.bind(Names()).on_create[1]({"net": 2.5})
    assert values == {"fee": "5", "count": 2, "hours": 2.5}


@pytest.mark.parametrize(
    ("expression", "text"), [("net", "19.90"), ("net ?? 0", "19.90"), ('net & "$"', "19.9$")]
)
def test_a_sync_copies_trailing_zeros_but_keeps_them_out_of_text(expression, text):
    read = rule_for(f"fee: '{expression}'").read[0]
    assert str(read({"net": SpelledFloat("19.90")})) == text
