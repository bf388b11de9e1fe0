"""Lint or a test run names each beginner's mistake with its fix, and accepts the correction."""

import asyncio
import json
import random

import pytest

from molecule.config import Limits
from molecule.definition import package, version_description
from molecule.definition.authoring.lint import lint
from molecule.rehearsal import suite
from tests.unit.definition.mistakes import catalogue
from tests.unit.definition.mistakes.catalogue import (
    BODY,
    IF,
    LOG,
    MISTAKES,
    ORDERS,
    PATH,
    TO,
    VALUE,
)
from tests.unit.rehearsal.case_runner import CONNECTIONS, REGISTRY

HEAD = "molecule: 2\nprocess: p\nowner: me\noptions: {fast_failover: false}\n"
MANUAL = "trigger: {type: manual}\n"


def repository(steps, head=MANUAL):
    return {**CONNECTIONS, "processes/p.yaml": f"{HEAD}{head}steps:\n{steps}\n".encode()}


def with_case(files, documents):
    text = files["processes/p.yaml"].decode()
    answers = {step: one for step, one in catalogue.ANSWERS.items() if f"id: {step}" in text}
    case = {"name": "it", "input": documents, "trigger": catalogue.TRIGGER, "answers": answers}
    cases = {"process": "p", "cases": [case | {"expect": {"state": "COMPLETED"}}]}
    return files | {"tests/p.yaml": json.dumps(cases).encode()}


def linted(files):
    result = lint(files, REGISTRY, Limits())
    return [str(one) for one in (*result.faults, *result.warnings, *result.suggestions)]


def reports(steps, documents=ORDERS, head=MANUAL):
    """Return all that lint reports without test cases, and all that a run reports."""
    files = repository(steps, head)
    run = asyncio.run(suite.run(with_case(files, documents), REGISTRY, Limits()))
    return [*linted(files), *(line for one in run.results for line in one.problems + one.warnings)]


@pytest.mark.parametrize("name", MISTAKES)
def test_a_mistake_is_reported_with_its_fix_and_its_correction_is_not(name):
    mistake = MISTAKES[name]
    found = reports(mistake.steps.replace("@@", mistake.wrong))
    assert any(mistake.advice in line for line in found), found
    assert reports(mistake.steps.replace("@@", mistake.right)) == []


@pytest.mark.parametrize(
    ("steps", "text"),
    [
        (IF, 'qty = 9 or qty = "9"'),
        (IF, 'status = "paid" or status = "Paid"'),
        (IF, '$not($exists(coupon)) or coupon != "X"'),
        (IF, 'note != null and note != ""'),
        (IF, "coupon != null"),
        (IF, 'qty = 9 and id = "1" and qty > 8 and $trigger.query.limit = 5'),
        (IF, 'coupon != "X" or coupon = null'),
        (IF, "$exists(note)"),
        (VALUE, "qty * 2 + total * 1.1 + $sum([qty])"),
        (VALUE, "name & note & $string(note)"),
        (VALUE, "$substring(day, 5, 2) = 1"),
        (IF, 'status in ["paid", "new"] and total > 1'),
        (VALUE, "id = 2 ? name & note : name"),
        (VALUE, "note ? name & note : name"),
        (VALUE, 'fax ?? "none"'),
        (VALUE, "$exists(email) ? email : customer.email"),
        (VALUE, '$type(qty) = "string" ? $number(qty) : qty * 1'),
        (VALUE, 'lines[sku = "A"].price'),
        (VALUE, "lines[0].sku"),
        (VALUE, "total * 2"),
        (VALUE, "fee * 2"),
        (VALUE, 'lines[1].sku ?? "none"'),
        (VALUE, "$substring(day, 8, 2) & $substring(name, 0, 30)"),
        (BODY, '{html: "<name>${id}</name>", filter: "items[id]"}'),
        (VALUE, "lines.sku[]"),
        (VALUE, "[lines.sku]"),
        (VALUE, '$replace(name, "{{name}}", "x")'),
        (VALUE, '"100%" = name'),
        (VALUE, '$split(name, "|")[0]'),
        (VALUE, '$now("[D01].[M01].[Y0001] [H01]:[m01]")'),
        (VALUE, "lines{sku: price}"),
        (TO, "kind: '\"customer\"'"),
        (TO, '"owner@odata.bind": name'),
        (BODY, '{property: name, value: "${name}"}'),
        (BODY, "{sort: name, orderBy: total, type: customer}"),
        (BODY, '{query: "query($id: ID!) { order(id: $id) { name } }"}'),
        (BODY, '{html: "<style>p{color:red}</style>", code: "no", pattern: "[0-9]{5}"}'),
        (BODY, '{range: "${id} - ${total}", price: "$5", empty: null}'),
        (LOG, "Order ${id} arrived # a comment"),
        (LOG, '"$${name} and {{name}} are for another system"'),
    ],
)
def test_a_correct_process_that_resembles_a_mistake_is_not_reported(steps, text):
    assert reports(steps.replace("@@", text)) == []


@pytest.mark.parametrize("terms", [60, 200])
def test_a_long_calculation_is_not_reported(terms):
    assert reports(VALUE.replace("@@", " + ".join(["total"] * terms))) == []


ENVIRONMENT = b"environment: e\nconnections: {desk: {base_url: 'https://example.com'}}\n"


def refusals(steps, head=MANUAL, *, strict=False):
    files = repository(steps, head) | {
        "environments/e.yaml": ENVIRONMENT + b"strict: true" * strict
    }
    stored = package.build(files, "e", REGISTRY, is_stored=True)
    assert package.open_package(stored.versions[0].package, stored.environment_settings, REGISTRY)
    errors = package.build(files, "e", REGISTRY).findings
    # A promotion of the stored version reports the same, and a strict environment refuses it.
    described = version_description.coded_warnings(stored.versions[0].package, REGISTRY, Limits())
    assert [one["finding"]["what"] for one in described["warnings"]] == [x.what for x in errors]
    assert set(errors) == set(lint(files, REGISTRY, Limits()).faults)
    return errors


@pytest.mark.parametrize(
    "name",
    [
        *("n8n braces", "OpenAPI path", "or with a bare value", "key in quotes", "leading zero"),
        *("# starts a comment", "no in a body", "minutes for the month", "date without quotes"),
    ],
)
def test_every_environment_refuses_a_certain_mistake_but_a_stored_version_opens(name):
    (error,) = refusals(MISTAKES[name].steps.replace("@@", MISTAKES[name].wrong))
    assert (MISTAKES[name].advice in str(error), error.code) == (True, "")


@pytest.mark.parametrize(
    "name", ["wildcard in a comparison", "zeros on the right", "dotted name for nesting"]
)
def test_no_environment_refuses_a_suspicion(name):
    assert refusals(MISTAKES[name].steps.replace("@@", MISTAKES[name].wrong), strict=True) == ()


@pytest.mark.parametrize(
    ("steps", "text"),
    [
        (BODY, """{t: 'Dear ${"{{ name }}"}'}"""),
        (PATH, """'/orders/${"{id}"}'"""),
        ("- {id: d, type: dedup, key: @@}", """'("alert")'"""),
        (TO, "n: 2026 - 12 - 31"),
        (VALUE, "{(name): name}"),
        (IF, 'status = "a" or (status = "b" and id > 1)'),
        (BODY, "{a: 1, b: null}"),
    ],
)
def test_the_language_can_state_what_a_refused_form_may_have_meant(steps, text):
    assert refusals(steps.replace("@@", text)) == ()


def test_a_mistake_in_a_called_process_is_refused_once():
    called = f"molecule: 2\nprocess: q\ntrigger: {{type: called}}\nsteps:\n{BODY}"
    files = repository("- {id: c, type: call, process: q}") | {
        "processes/q.yaml": called.replace("@@", '{zip: 01067, n: "{{ n }}"}').encode(),
        "environments/e.yaml": ENVIRONMENT,
    }
    errors = package.build(files, "e", REGISTRY).findings
    assert [one.file for one in errors] == ["processes/q.yaml"] * 2


def test_lint_knows_the_fields_of_test_cases_and_of_earlier_steps():
    body = BODY.replace("@@", "{no: shop_no}")
    mapped = "- {id: m, type: map, to: {shop_no: id}}\n"
    assert linted(repository(body)) == []
    for files in (with_case(repository(body), ORDERS), repository(mapped + body)):
        (warning,) = linted(files)
        assert "write `${shop_no}`" in warning


@pytest.mark.parametrize(("cron", "count"), [("* 9 * * 1", 1), ("0 9 * * 1", 0), ("* * * * *", 0)])
def test_a_schedule_for_one_hour_names_its_minute(cron, count):
    head = f"trigger: {{type: schedule, cron: '{cron}', zone: UTC}}\n"
    found = linted(repository(LOG.replace("@@", "tick"), head))
    assert sum("write 0 9 * * 1" in line for line in found) == count


def test_any_document_leaves_an_inspection_without_an_error():
    chance = random.Random(97)
    scalars = [None, True, 0, 1.5, 2**70, "", "9", "x", "01.02.2026", "false", [], {}]

    def value(depth):
        if depth == 0 or chance.random() < 0.5:
            return chance.choice(scalars)
        if chance.random() < 0.5:
            return [value(depth - 1) for _ in range(chance.choice([1, 2, 25]))]
        return {name: value(depth - 1) for name in chance.sample([*ORDERS[0], "sku", "price"], 12)}

    reported = 0
    for mistake in MISTAKES.values():
        steps = mistake.steps.replace("@@", chance.choice([mistake.wrong, mistake.right]))
        documents = [{name: value(2) for name in ORDERS[0]}, value(2), value(2)]
        reported += bool(reports(steps, documents))
    assert reported > len(MISTAKES) / 2


@pytest.mark.parametrize(
    ("read", "write", "count"),
    [
        ("", "http.request, connection: desk, method: POST", 0),
        ("http.request, connection: desk", "http.request, connection: desk, method: POST", 1),
        ("http.request, connection: desk", "http.request, connection: desk, method: PUT", 0),
        (
            "http.request, connection: desk",
            "http.request, connection: desk, method: POST, effect: once",
            0,
        ),
        (
            "mail.fetch, connection: mail",
            "mail.send, connection: mail, to: a@example.com, once_per: {mail: id}",
            0,
        ),
    ],
)
def test_verify_is_suggested_only_for_a_target_that_the_process_can_ask(read, write, count):
    steps = f"- {{id: r, type: {read}}}\n" * bool(read) + f"- {{id: w, type: {write}}}"
    mail = {"connections/mail.yaml": b"connection: mail\nconnector: mail\n"}
    result = lint(
        repository(steps.replace(".com", ".com, from: b@example.com, subject: a, text: b")) | mail,
        REGISTRY,
        Limits(),
    )
    assert (result.faults, result.warnings) == ((), ())
    assert sum("no `verify`" in one.what for one in result.suggestions) == count
