"""Each kind of failure leads to the place where it is fixed, and only `location` quotes data."""

import pytest

from molecule.expression.expression import compile_one
from molecule.expression.names import Names
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.responses.timelines import Why
from molecule.model.runtime.failures import error_details, failure_codes
from molecule.model.runtime.failures.failure_causes import FailureCause
from molecule.node.access.payloads.redaction import Redaction
from molecule.scheduler.explanations.next_steps import FailedStep, for_doubt, next_step
from tests.unit.rehearsal.case_runner import REGISTRY

DESIGNER = "/processes/dev/orders/edit?step=each%2Fsend"
CONNECTION = "/connections/dev/crm"


def derive(code, details=None, credentials=("crm-key",)):
    return next_step(
        FailedStep("dev", "orders", "each/send", code, details or {}, "crm", credentials)
    )


@pytest.mark.parametrize(
    ("code", "details", "kind", "link", "location"),
    [
        ("http_401", {}, "credential", "/credentials?environment=dev", ""),
        ("http_403", {}, "credential", "/credentials?environment=dev", ""),
        ("connection_failed", {}, "connection", CONNECTION, ""),
        ("http_503", {}, "connection", CONNECTION, ""),
        ("outbound_refused", {}, "environment", "/environments/dev", ""),
        (
            "data",
            {"table": "t", "key": "XX"},
            "table",
            "/tables/lookup/dev/t?process=orders",
            "key XX",
        ),
        ("data", {"key_table": "t", "key": "XX"}, "key_table", "/tables/keys/dev/t", "key XX"),
        (
            "data",
            {"file": "a.csv", "file_line": "3", "column": "2"},
            "value",
            DESIGNER,
            "file a.csv, row 3, column 2",
        ),
        ("data", {"expression": "a + b", "field": "to.sum"}, "step", DESIGNER, "field to.sum"),
        ("timeout", {"file": "a.csv"}, "step", DESIGNER, "file a.csv"),
        ("my_own_code", {}, "step", DESIGNER, ""),
    ],
)
def test_a_failure_links_to_its_fix(code, details, kind, link, location):
    step = derive(code, details)
    assert (step["kind"], step["link"], step["location"]) == (kind, link, location)


def test_a_secret_outside_the_cluster_leads_to_the_connection_without_being_named():
    step = derive("http_401", credentials=("file:/run/key",))
    assert step["link"] == CONNECTION
    assert "/run/key" not in str(step)


def test_every_known_code_has_a_next_step():
    for code in failure_codes.EXPLANATIONS:
        step = derive(code)
        assert step["text"].endswith(".")
        assert step["link"].startswith("/")


@pytest.mark.parametrize("without", [(), ("table",), ("table", "expression")])
def test_a_viewer_learns_nothing_from_a_document(without):
    names = ("key", "file", "file_line", "column", "expression", "field", "place", "record")
    details = dict.fromkeys(names, "PRIVATE") | {"table": "countries"}
    step = derive("PRIVATE", {name: details[name] for name in details.keys() - set(without)})
    seen = Redaction(lambda _: False).record(Why, {"next_step": step})["next_step"]
    assert "PRIVATE" in step["location"]
    assert "PRIVATE" not in str(seen)
    assert seen["link"] == step["link"]


def test_a_dead_letter_keeps_its_details_without_changing_its_document():
    document = Document("0", {"a": b"x"}, properties={"trigger": {"file": "a.csv", "line": 7}})
    details = error_details.from_facts({"column": "secret", "response": {}})
    stored = error_details.attach(payload.encode_documents([document]), details, str.upper)
    assert payload.decode_documents(stored) == (document,)
    expected = {"file": "a.csv", "file_line": "7", "column": "SECRET"}
    assert error_details.of_dead_letter(stored, "data") == expected


def test_every_cause_has_its_own_fix():
    steps = [derive("permanent", {"cause": cause.value}) for cause in FailureCause]
    assert len({step["text"] for step in (*steps, derive("permanent"))}) == len(steps) + 1
    for step in steps:
        assert step["link"] == (CONNECTION if step["kind"] == "connection" else DESIGNER)


@pytest.mark.parametrize(
    ("code", "start"),
    [
        ("timed_out", "The target system did not respond within the step's timeout. Look in"),
        ("http_500", "The HTTP server responded with status 500. Look in"),
        ("in_doubt", "Look in the target"),
    ],
)
def test_a_doubt_states_its_reason(code, start):
    failure = FailedStep("dev", "orders", "send", code)
    assert for_doubt(failure, has_verify=False)["text"].startswith(start)
    verified = for_doubt(failure, has_verify=True)["text"]
    assert "with `ask`" in verified
    assert "give step send" not in verified


def test_a_429_leads_to_the_command_that_limits_the_rate():
    assert derive("http_429")["command"] == "molecule connection limit crm CALLS --environment dev"


@pytest.mark.parametrize(
    ("source", "advice"),
    [
        ("text * 2", "$parse_decimal"),
        ("text > 2", "two kinds of value"),
        ("sum(1)", "with $"),
        ("$uppercase(1)", "$string"),
        ("$sum([text])", "each item"),
        ('$parse_decimal(text, "0")', "Correct the value"),
        ("{1: 2}", "double quotes"),
    ],
)
def test_the_next_step_for_an_expression_depends_on_its_error(source, advice):
    with pytest.raises(StepError) as raised:
        compile_one(source, REGISTRY.expressions, field="to.a").of({"text": "1,5"}, {}, Names())
    assert advice in derive("data", error_details.from_facts(raised.value.facts))["text"]
