"""A test run names the fields that its steps read and their inputs lack, and a worker does not."""

import pytest

from molecule.model.records import field_counts, tally
from tests.fakes.batched_execution import BatchedExecution
from tests.fakes.executions import a_process, documents
from tests.unit.definition.mistakes.test_beginner_mistakes import MANUAL, reports

MAP = "- {id: m, type: map, to: {a: email}}"
NESTED = {"customer": {"email": "a"}}


@pytest.mark.parametrize("count", [1, 15])
def test_a_field_that_is_nested_deeper_is_named_once(count):
    steps = f"- {{id: s, type: split, path: rows}}\n{MAP}"
    assert reports(steps, [{"rows": [NESTED] * count}]) == [
        "step m: no input document has the field `email`; did you mean `customer.email`?"
    ]


def test_a_worker_does_not_inspect_its_inputs():
    process = a_process(f"steps:\n{MAP}")
    finish = BatchedExecution(process, documents(NESTED), batch_rows=100).run()
    assert (finish.state, field_counts.warnings(tally.pack(finish.tally))) == ("COMPLETED", ())


def test_a_field_that_any_document_of_the_run_has_is_optional():
    assert reports(MAP, [NESTED, {"email": "a"}]) == []
    only_first = "- {id: f, type: filter, if: id = 1}\n" + MAP
    assert reports(only_first, [{"id": 1}, {"id": 2, "email": "a"}]) == []


@pytest.mark.parametrize(("selected", "count"), [(1, 0), (2, 1), (3, 0)])
def test_only_the_documents_that_when_selects_are_inspected(selected, count):
    step = f"- {{id: m, type: map, when: id = {selected}, to: {{a: email}}}}"
    assert len(reports(step, [{"id": 1, "email": "a"}, {"id": 2} | NESTED])) == count


def test_a_step_inside_a_transaction_is_inspected():
    insert = "{id: add, type: sql.insert, table: t, values: {n: amuont}}"
    block = f"- {{id: all, type: transaction, connection: store, steps: [{insert}]}}"
    assert "step all/add: no input document has the field `amuont`; did you mean `amount`?" in (
        reports(block, [{"amount": 1}])
    )


def test_a_declared_optional_field_is_not_named(monkeypatch):
    from_head = "options: {optional_fields: [email]}\n"
    monkeypatch.setattr(f"{reports.__module__}.HEAD", "molecule: 2\nprocess: p\nowner: me\n")
    assert reports(MAP, [NESTED], MANUAL + from_head) == []


def test_no_warning_quotes_a_value_of_a_document():
    (warning,) = reports(MAP, [{"status": "Secret", "a@example.com": 1}])
    assert warning.startswith(
        "step m: no input document has the field `email`; the fields are status;"
    )
