"""A target's reply reveals a mistake, unless the process handles or accepts what it shows."""

import asyncio
import json

import pytest

from molecule.config import Limits
from molecule.engine.flow.completeness import reply_inspection
from molecule.rehearsal import suite
from tests.unit.definition.mistakes.test_beginner_mistakes import repository
from tests.unit.rehearsal.case_runner import REGISTRY

GET = "- {id: ask, type: http.request, connection: desk, path: /customers%s}\n"
POST = "- {id: ask, type: http.request, connection: desk, method: POST, path: /invoices%s}\n"
MAP = "- {id: m, type: map, to: {%s}}\n"
ORDER = {"id": "O-1", "no": 4, "customer_id": 7, "region": None}
ROWS = [{"id": 1}, {"id": 2}]
CUSTOMER = {"id": 7, "tier": "gold"}


@pytest.fixture(autouse=True)
def errors_of_inspections_are_raised(monkeypatch):
    monkeypatch.setattr(reply_inspection, "_CONTAINED", ())


def warnings(steps, body, **response):
    answer = [body] if "sql." in steps else {"status": 200, "body": body, **response}
    case = {"name": "it", "input": [ORDER], "answers": {"ask": answer}}
    case["answers"] |= {"s": {"status": 200}} if "id: s," in steps else {}
    cases = {"process": "p", "cases": [case | {"expect": {"state": "COMPLETED"}}]}
    files = repository(steps) | {"tests/p.yaml": json.dumps(cases).encode()}
    (result,) = asyncio.run(suite.run(files, REGISTRY, Limits())).results
    assert result.problems == ()
    return [line for line in result.warnings if line.startswith("step ask")]


@pytest.mark.parametrize(
    ("steps", "body", "advice"),
    [
        (POST % "" + MAP % "invoice_id: id", {"id": 900}, "read `NAME.id`"),
        (
            POST % "" + "- {id: s, type: http.request, connection: desk, method: PUT, "
            "path: '/invoices/${id}/sent'}",
            {"id": 900},
            "read `NAME.id`",
        ),
    ],
)
def test_a_reply_reveals_a_mistake(steps, body, advice):
    (warning,) = warnings(steps, body)
    assert advice in warning
    assert "secret" not in warning


@pytest.mark.parametrize(
    ("steps", "body"),
    [
        (GET % "" + MAP % "customer_id: id, b: tier", CUSTOMER),
        (GET % "" + MAP % "id: id, b: tier", CUSTOMER),
        (GET % ", output: replace" + MAP % "order_id: id", CUSTOMER),
        (GET % ", output: {into: c}" + MAP % "order_id: id, b: c.tier", CUSTOMER),
        (POST % "" + MAP % "order_id: id", {"id": 900}),
        (POST % "/7/payments" + MAP % "invoice_id: id", {"id": 900}),
        (POST % ", output: keep" + MAP % "invoice_id: id", {"id": 900}),
    ],
)
def test_a_correct_process_is_not_reported(steps, body):
    assert warnings(steps, body) == []
