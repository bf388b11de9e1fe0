"""`map` and `validate` convert a batch by column to what they make of each row."""

import random

import pytest

from molecule.data.rows.arrow_columns import as_arrow
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.model.errors import StepError
from tests.components.builders import a_context
from tests.fakes.schema_files import component_with

TYPES = '{price: "decimal(6,2)", n: integer, day: scalar, note: varchar(3)}'
SCHEMA = "{open: true, fields: {price: decimal, n: {type: integer, nullable: false}, day: any}}"
ODD_CELLS = [None, "", "x", "007", "1.234", 5, 2.0, True, "9" * 25, [1], b"a"]


@pytest.mark.parametrize(
    ("type_", "fields"),
    [
        ("map", f"merge: true, to: {{m: $number(n)}}, types: {TYPES}"),
        ("map", "merge: true, to: {m: n}, schema: item"),
        ("map", f"merge: true, to: {{m: n}}, types: {TYPES}, schema: item"),
        ("validate", f"fields: {TYPES}, rules: [{{name: small, that: n < 38}}]"),
        ("validate", f"fields: {TYPES}, schema: {{properties: {{n: {{minimum: 2}}}}}}"),
        ("validate", "fields: {note: {type: text, required: true}}, schema: item"),
    ],
)
def test_a_batch_gets_the_values_types_and_errors_of_its_rows(type_, fields):
    step, context, chance = component_with(type_, fields, SCHEMA), a_context(), random.Random(1)
    usual = {"day": "2025-01-02", "note": "a{}", "n": "{}", "price": "{}.50"}
    compared = 0
    for _ in range(50):
        cells = {name: [form.format(at) for at in range(40)] for name, form in usual.items()}
        for name in chance.sample(["note", "n", "price"], chance.randrange(3)):
            cells[name][chance.randrange(40)] = chance.choice(ODD_CELLS)
        columns = {k: Column(v, declared="date" * (k == "day")) for k, v in cells.items()}
        if chance.random() < 0.5:
            columns = {name: as_arrow(column) for name, column in columns.items()}
        rows, expected, errors = Rows(40, columns), [], {}
        if (outcome := step.process_rows(rows, context)) is None:
            continue
        for at, document in enumerate(rows.documents()):
            try:
                expected.append(step.process(document, context).document)
            except StepError as error:
                errors[at] = error.message
        assert list(map(facts, outcome.rows.documents())) == list(map(facts, expected)), cells
        assert {at: error.message for at, error in outcome.errors.items()} == errors
        compared += 1
    assert compared > 40


def facts(document):
    types = {name: one for name, one in document.types.items() if name in document.value}
    return document.id, repr(document.value), types
