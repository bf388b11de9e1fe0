"""A field that a source has lost is reported, and stops a load before it writes."""

from dataclasses import replace

import pytest

from molecule.component.triggering import BAD_RECORDS
from molecule.definition.shapes import source_fields
from molecule.model.alerting.field_history import FieldHistory
from molecule.model.document import Document
from molecule.model.naming import renamed_fields
from molecule.model.records import field_counts, tally
from tests.fakes.batched_execution import BatchedExecution
from tests.fakes.executions import a_process, documents

READ = "{id: read, type: target.rows, of: rows}"
MAP = "{id: m, type: map, to: {id: id, cost: unit_cost}}"
WRITE = "{id: w, type: target.put}"
RENAMED = [{"id": n, "unit_price": 9} for n in range(21)]
DROPPED = [{"id": n} for n in range(21)]
WHOLE = {"id": 99, "unit_cost": 1}
WARNING = (
    "no record has the field `unit_cost`, which step m reads; its new name may be `unit_price`"
)


def run(steps, value, options="missing_fields: fail", batch_rows=100):
    process = a_process(f"options: {{{options}}}\nsteps: [{steps}]")
    flow = replace(process.definition.flow, is_load=READ in steps)  # As with a schedule.
    process = replace(process, definition=replace(process.definition, flow=flow))
    execution = BatchedExecution(process, documents(value), batch_rows=batch_rows)
    finish = execution.run()
    return execution, finish, list(field_counts.warnings(tally.pack(finish.tally)))


def load(steps, rows, **options):
    return run(f"{READ}, {steps}", {"rows": rows}, **options)


@pytest.mark.parametrize("batch_rows", [4, 100])
@pytest.mark.parametrize(
    "steps",
    [
        f"{WRITE}, {MAP}",
        f"{{id: f, type: filter, if: id > 0}}, {WRITE}, {MAP}",
        f"{{id: each, type: foreach, steps: [{WRITE}, {MAP}]}}",
        f"{{id: t, type: try, body: [{WRITE}, {MAP}], finally: [{{id: s, type: stop}}]}}",
        "{id: f, type: filter, if: 'id > 0 and unit_cost > 0'}",
        "{id: l, type: log, message: 'costs ${unit_cost}'}",
        "{id: s, type: sort, by: [unit_cost]}",
        "{id: m, type: map, when: id > 0, to: {cost: unit_cost}}",
    ],
)
def test_a_load_fails_before_its_first_write(steps, batch_rows):
    execution, finish, _ = load(steps, RENAMED, batch_rows=batch_rows)
    assert (finish.state, finish.failure.code) == ("FAILED", "missing_field")
    assert "`unit_price`" in finish.failure.message
    assert not [note for note in execution.kept.notes if note.type == "target.put"]


@pytest.mark.parametrize("batch_rows", [4, 100])
@pytest.mark.parametrize(
    ("steps", "rows"),
    [
        (MAP, [*RENAMED, WHOLE]),
        (f"{{id: f, type: filter, if: id < 99}}, {MAP}", [*RENAMED, WHOLE]),
        (f"{{id: each, type: foreach, steps: [{MAP}]}}", [*RENAMED, WHOLE]),
        (MAP, DROPPED[:19]),
        ("{id: m, type: map, to: {cost: 'unit_cost ?? 0'}}", RENAMED),
        (f"{{id: d, type: decision, if: $not($exists(unit_cost)), then: [{MAP}]}}", RENAMED),
        (f"{{id: d, type: decision, if: id < 0, then: [{MAP}]}}", RENAMED),
        ("{id: m, type: map, when: id < 0, to: {cost: unit_cost}}", RENAMED),
        ("{id: m, type: map, to: {cost: 'id < 0 ? unit_cost', on: gone = true}}", DROPPED),
        (f"{{id: a, type: map, merge: true, to: {{unit_cost: 'id < 0 ? 1'}}}}, {MAP}", RENAMED),
        (f"{{id: v, type: validate, schema: {{properties: {{unit_cost: {{}}}}}}}}, {MAP}", RENAMED),
    ],
)
def test_an_optional_field_is_no_alarm(steps, rows, batch_rows):
    _, finish, warnings = load(steps, rows, batch_rows=batch_rows)
    assert (finish.state, warnings) == ("COMPLETED", [])


@pytest.mark.parametrize("options", ["missing_fields: allow", "optional_fields: [unit_cost]"])
def test_options_let_the_load_complete(options):
    _, finish, warnings = load(MAP, RENAMED, options=options)
    assert (finish.state, warnings) == ("COMPLETED", [])


def test_a_header_a_similar_name_or_many_records_are_proof():
    table = run(f"{{id: s, type: split, format: csv}}, {MAP}", "id,EK\n1,2\n", options="")
    assert "may be `EK`" in table[1].failure.message
    assert load(MAP, RENAMED[:1])[1].failure.message.startswith(WARNING)
    assert load(MAP, DROPPED[:20])[1].failure.code == "missing_field"


@pytest.mark.parametrize("batch_rows", [4, 100])
def test_a_nested_field_is_found_inside_lists(batch_rows):
    step = "{id: m, type: map, to: {total: '$sum(lines.(id * unit_cost))'}}"
    rows = [{"lines": RENAMED[:2]}] * 6
    assert "`lines.unit_price`" in load(step, rows, batch_rows=batch_rows)[1].failure.message
    assert not load(step, [*rows, {"lines": [RENAMED[0], WHOLE]}], batch_rows=batch_rows)[2]


@pytest.mark.parametrize(("last", "count"), [(DROPPED[0], 1), (WHOLE, 0)])
def test_the_reads_of_a_loop_are_judged_together(last, count):
    steps = f"{{id: s, type: split, path: $}}, {{id: e, type: foreach, steps: [{READ}, {MAP}]}}"
    _, finish, warnings = run(steps, [{"rows": DROPPED[:19]}, {"rows": [last]}])
    assert (finish.state, len(warnings)) == ("COMPLETED", count)


CSV = "{id: s, type: split, format: csv}"


def city(expression):
    return f"{{id: m, type: map, to: {{id: id, city: '{expression}'}}}}"


@pytest.mark.parametrize("batch_rows", [4, 100])
@pytest.mark.parametrize(
    ("expression", "header", "new_name"),
    [
        ("Ort ?: null", "id,ORT", "ORT"),
        ("Ort ?? null", "id,Stadt", "Stadt"),
        ("$trim(Ort) ?? null", "id,Stadt", "Stadt"),
        ("Ort ? Ort : null", "id,Stadt", "Stadt"),
        ("Ort ?? id", "id,ORT", "ORT"),
        ("$exists(Ort) ? Ort : null", "id,Stadt", "Stadt"),
    ],
)
def test_a_default_does_not_hide_a_lost_column(expression, header, new_name, batch_rows):
    text = header + "\n1,Bonn" * 30
    execution, finish, _ = run(f"{CSV}, {WRITE}, {city(expression)}", text, batch_rows=batch_rows)
    assert (finish.state, finish.failure.code) == ("FAILED", "missing_field")
    assert finish.failure.message == (
        f"no record has the field `Ort`, which step m reads; its new name may be `{new_name}`. "
        "Correct the step or the source, or list the field in `options.optional_fields`"
    )
    assert not [note for note in execution.kept.notes if note.type == "target.put"]


@pytest.mark.parametrize(
    ("steps", "header", "options"),
    [
        (city("Ort ?? null"), "id,Ort", ""),
        (city("Ort ?? Stadt"), "id,Stadt", "optional_fields: [Ort]"),
        (city("Ort ?? null"), "id,Stadt", "optional_fields: [Ort]"),
        (city("Ort ?? null"), "id,Stadt", "missing_fields: allow"),
        (f"{{id: d, type: decision, if: id = 'x', then: [{city('Ort ?? null')}]}}", "id,PLZ", ""),
    ],
)
def test_a_column_that_may_be_absent_is_no_alarm(steps, header, options):
    _, finish, warnings = run(f"{CSV}, {steps}", f"{header}\n1,Bonn\n", options=options)
    assert (finish.state, warnings) == ("COMPLETED", [])


def test_another_column_does_not_stand_in_for_a_lost_one():
    assert "`Ort`" in run(f"{CSV}, {city('Ort ?? Stadt')}", "id,Stadt\n1,2\n")[1].failure.message


@pytest.mark.parametrize("batch_rows", [4, 100])
@pytest.mark.parametrize(
    ("expression", "rows", "new_name"),
    [
        ("post_code ?? null", [{"id": 1, "postCode": 5}] * 30, "postCode"),
        ("post_code ?? null", [{"id": 1}, {"id": 2, "Post Code": 5}], "Post Code"),
        ("to.city ?? null", [{"id": 1, "to": {"City": "Bonn"}}] * 9, "to.City"),
        ("post_code ?? null", [*[{"id": 1, "postCode": 5}] * 30, {"id": 2, "post_code": 5}], ""),
        ("post_code ?? postCode", [{"id": 1, "postCode": 5}] * 30, ""),
        ("post_code ?? null", DROPPED, ""),
        ("name ?? null", [{"id": 1, "first_name": "Ada"}] * 30, ""),
        ("to.city ?? null", [{"id": 1, "to": None}] * 30, ""),
    ],
)
def test_only_a_new_spelling_shows_that_json_has_lost_a_field_with_a_default(
    expression, rows, new_name, batch_rows
):
    _, finish, warnings = load(city(expression), rows, batch_rows=batch_rows)
    assert finish.state == ("FAILED" if new_name else "COMPLETED")
    assert [f"may be `{new_name}`" in one for one in warnings] == [True] * bool(new_name)


def test_a_field_with_a_default_is_checked_in_every_run():
    process = a_process(f"steps: [{city('Ort ?: null')}]")

    def packed(value):
        return tally.pack(BatchedExecution(process, documents(value), batch_rows=100).run().tally)

    assert field_counts.missing_fields(packed({"id": 1})) == ()
    assert "may be `ORT`" in field_counts.warnings(packed({"id": 1, "ORT": "Bonn"}))[0]


def lost_after(*streaks):
    history = FieldHistory()
    for (_, finish, _), count in streaks:
        for _ in range(count):
            history.add(tally.pack(finish.tally), finish.state, "v1")
    return {one.field: one.new_name for one in history.lost.values()}


def test_events_complete_and_raise_the_alert_once_a_field_has_stopped():
    whole, dropped, renamed = (run(MAP, one) for one in (WHOLE, DROPPED[0], RENAMED[0]))
    assert (renamed[1].state, renamed[2], dropped[2]) == ("COMPLETED", [WARNING], [])
    assert lost_after((renamed, 3)) == {"unit_cost": "unit_price"}
    assert lost_after((whole, 20), (dropped, 20)) == {"unit_cost": ""}
    assert not lost_after((whole, 20), (dropped, 19))
    assert not lost_after(*[(whole, 3), (dropped, 50)] * 10)
    assert not lost_after((renamed, 3), (whole, 1))


def test_an_empty_pull_does_not_end_the_alert():
    assert lost_after((load(MAP, RENAMED), 1), (load(MAP, []), 1))
    assert not lost_after((load(MAP, RENAMED), 1), (load(MAP, [WHOLE]), 1))


@pytest.mark.parametrize(
    ("old", "new", "is_renamed"),
    [
        ("Unit Cost", "Unit Price", True),
        ("customer_id", "CustomerID", True),
        ("email", "email_address", True),
        ("address2", "address1", False),
        ("parent_id", "id", False),
        ("phone", "phone_verified", False),
        ("deleted_at", "created_at", False),
        ("billing_city", "shipping_city", False),
        ("unsubscribed_at", "subscribed_at", False),
    ],
)
def test_only_a_close_name_implies_a_rename(old, new, is_renamed):
    assert renamed_fields.guess(old, (new,))[1] is is_renamed


def test_a_key_that_looks_like_data_is_never_suggested():
    assert renamed_fields.guess("account", ("account@a.de", "account 12345")) == ("", False)


@pytest.mark.parametrize("reads", ["value.Ort", "value.Ort ?? null"])
def test_a_diff_does_not_hide_a_lost_column(reads):
    steps = f"{CSV}, {{id: d, type: diff, by: id}}, {{id: m, type: map, to: {{city: '{reads}'}}}}"
    check = source_fields.plan(a_process(f"steps: [{steps}]").definition)["m"]
    assert check.source.has_columns_at(("value",))
    assert ("value", "Ort") in check.reads


def test_the_unreadable_records_of_a_watched_file_are_in_the_view():
    process = a_process("steps: [{id: m, type: map, to: {a: rows}}]")
    row = Document("0", {"rows": [{"qty": True}]}, properties={"trigger": {BAD_RECORDS: 2}})

    finish = BatchedExecution(process, (row,), batch_rows=100).run()

    (warning,) = field_counts.warnings(tally.pack(finish.tally))
    assert warning.startswith("the trigger could not read 2 of the file's records")
