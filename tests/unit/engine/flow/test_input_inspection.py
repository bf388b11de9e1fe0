"""The first inputs of a step are inspected, and a likely mistake reaches the execution's view."""

import pytest

from molecule.component.triggering import BAD_RECORDS
from molecule.definition.mistakes import inspection
from molecule.model.document import Document
from molecule.model.records import field_counts, tally
from tests.fakes.batched_execution import BatchedExecution
from tests.fakes.executions import a_process, documents

STEPS = "steps: [{id: read, type: target.rows, of: rows}, {id: f, type: filter, if: qty = true}]"
WARNING = (
    'in step f, qty is a string, so it never equals true; compare it with a string, such as "Y" '
    'or "1" [misread_expression]'
)


def run(process, rows, batch_rows=100):
    execution = BatchedExecution(process, documents({"rows": rows}), batch_rows=batch_rows)
    finish = execution.run()
    assert finish.state == "COMPLETED"
    return tally.pack(finish.tally), [note.detail for note in execution.kept.notes]


@pytest.mark.parametrize("batch_rows", [4, 100])
def test_a_mistake_is_in_the_view_unless_it_is_left_out(batch_rows):
    packed, details = run(a_process(STEPS), [{"qty": "1"}] * 70, batch_rows)
    assert field_counts.view(packed) == {"source_warnings": [WARNING]}
    assert field_counts.view(packed, with_mistakes=False) == {}
    assert sum("compare it with a string" in detail for detail in details) == 1


def test_a_mistake_is_still_reported_when_clean_inputs_would_have_ended_the_inspection():
    wrong, right = a_process(STEPS), a_process(STEPS.replace("= true", "= 2"))
    for _ in range(30):
        assert field_counts.warnings(run(wrong, [{"qty": "1"}])[0]) == (WARNING,)
        assert field_counts.warnings(run(right, [{"qty": 1}])[0]) == ()
    assert right.definition.field_checks.inspected == {"read", "f"}


@pytest.mark.parametrize(("condition", "qty"), [("= true", "FALSE"), ('= "true"', False)])
def test_text_that_spells_a_boolean_is_no_mistake(condition, qty):
    process = a_process(STEPS.replace("= true", condition))
    assert field_counts.warnings(run(process, [{"qty": qty}])[0]) == ()


def test_a_field_that_an_earlier_input_had_is_optional():
    process = a_process(
        "steps: [{id: read, type: target.rows, of: rows}, {id: m, type: map, to: {a: email}}]"
    )
    nested = {"customer": {"email": "a"}}
    assert "`customer.email`" in field_counts.warnings(run(process, [nested])[0])[0]
    run(process, [{"email": "a"}])
    assert field_counts.warnings(run(process, [nested])[0]) == ()


@pytest.mark.parametrize(
    ("entries", "count", "absent"),
    [
        ("first: qty, next: $variables.first + 1, text: $string($variables.next)", 1, []),
        ("first: qty, next: $variables.first + 1", 9, []),
        ("previous: $variables.last, last: qty", 2, []),
        ("next: $variables.first + 1, first: qty", 1, ["$variables.first"]),
        ("first: qty, next: $variables.frist + 1", 2, ["$variables.frist"]),
    ],
)
def test_a_variable_that_the_same_step_has_set_is_not_absent(entries, count, absent):
    step = f"{{id: v, type: variable.set, set: {{{entries}}}}}"
    process = a_process(f"steps: [{{id: read, type: target.rows, of: rows}}, {step}]")
    _, details = run(process, [{"qty": 1}] * count)
    assert [one.split("`")[1] for one in details if "warning" in one] == absent


def test_an_error_in_an_inspection_does_not_fail_the_execution(monkeypatch):
    monkeypatch.delattr(inspection.Inspector, "mistakes")
    assert field_counts.warnings(run(a_process(STEPS), [{"qty": "1"}])[0]) == ()


@pytest.mark.parametrize("steps", [STEPS, "steps: [{id: m, type: map, to: {a: rows}}]"])
def test_the_unreadable_records_of_a_watched_file_are_in_the_view(steps):
    row = Document("0", {"rows": [{"qty": True}]}, properties={"trigger": {BAD_RECORDS: 2}})

    finish = BatchedExecution(a_process(steps), (row,), batch_rows=100).run()

    (warning,) = field_counts.warnings(tally.pack(finish.tally))
    assert warning.startswith("the trigger could not read 2 of the file's records")
