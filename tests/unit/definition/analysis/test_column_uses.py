"""Which steps of a replication miss a column that was dropped."""

import pytest

from molecule.definition.analysis import column_uses
from tests.unit.definition.builders import assert_valid, with_steps

OPTIONAL = "{optional_fields: [card]}"


@pytest.mark.parametrize(
    ("step", "options", "is_needed"),
    [
        ("type: map, to: {a: card}", "{}", True),
        ("type: map, to: {a: card}", OPTIONAL, False),
        ("type: map, to: {a: card}", "{missing_fields: allow}", False),
        ("type: filter, if: $exists(card)", OPTIONAL, True),
        ("type: filter, if: row.card = 1", "{}", True),
        ("type: lookup, table: airlines, by: card, set: {a: name}", "{}", True),
        ("type: validate, fields: {card: {type: string, required: true}}", "{}", True),
        ("type: validate, fields: {card: string}", "{}", False),
        ("type: data.hash, from: card", "{}", True),
    ],
)
def test_a_step_names_its_column_and_needs_it_unless_it_is_optional(step, options, is_needed):
    definition = assert_valid(with_steps(f"- {{id: s, {step}}}", options))
    (use,) = column_uses.find(definition, definition.steps)
    assert "card" in use.named
    assert ("card" in use.needed) is is_needed
