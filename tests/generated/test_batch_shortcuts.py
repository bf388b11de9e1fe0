"""Folded variables, and types that are traced once per shape, agree with single documents."""

import copy
import random
from dataclasses import replace

import pytest

from molecule.component.batches.mapping import evaluate_column
from molecule.config import Limits
from molecule.data.rows.row_batches import Rows
from molecule.engine.protocol.instructions import RunBatches
from molecule.expression.expression import NOTHING
from molecule.model.document import Document
from molecule.model.types.field_types import nest, unnest
from molecule.model.types.typed_values import untagged
from molecule.sdk.testing.builders import make_context, parse_definition
from molecule.worker.steps import row_steps
from tests.fakes import kernels

ODD_VALUES = (None, "", "7", 2.0, 2.5, 2**60, True, [], [1, 2], {}, {"a": 1}, b"\xff")
ASSIGNMENTS = (
    "set: {since: day}",
    "set: {since: meta.day, n: id}",
    "set: {since: 'day > $variables.since ? day : $variables.since'}",
    "set: {since: '$variables.since >= meta.day ? $variables.since : meta.day'}",
    "set: {since: \"paid ? day : qty > 4 ? 'never' : $variables.since\"}",
    "set: {since: 'paid ? day'}",
    "set: {n: '$max([qty, $variables.n])'}",
    "set: {since: '$fromMillis($max([$toMillis(day), $toMillis($variables.since)]))'}",
    "set: {since: day, n: $variables.n + 1}, when: day > $variables.since",
    "set: {n: $variables.since, since: day}, when: paid",
    "set: {since: $now()}",
    "set: {n: $variables.n + $decimal(price)}",
)
ON_CHANGES = (
    "value.day",
    "value.meta.day",
    "value ? value.day : before.day",
    "value.price ?? before.day",
    'value.paid ? value.day : "never"',
    "value ?: before",
    'change = "removed" ? $merge([before, {"day": $now()}]) : value',
    '$merge([value ? value : before, {"gone": change = "removed", "day": value.qty + 1}])',
    '{"old": before.price, "new": value.paid ? value.price, "run": $execution.id}',
)


def parse(settings):
    process = f"""
variables: {{since: {{initial: ""}}, n: {{initial: 0}}}}
steps: [{{id: it, {settings}}}]
"""
    return parse_definition(process, None, {}).steps[0]


def order(chance, odd, *, is_nested):
    value = kernels.order(chance.randrange(200))
    value["id"] += 2**60
    if is_nested:
        value["meta"] = {"day": value["day"], "id": 2**61}
    if chance.random() < odd:
        value[chance.choice(list(value))] = chance.choice(ODD_VALUES)
    if chance.random() < odd:
        del value[chance.choice(list(value))]
    return value


def orders(seed, odd):
    chance = random.Random(seed)
    types = kernels.TYPES | {"meta": nest({"day": "date"})} if seed % 2 else {}
    values = [order(chance, odd, is_nested=True) for _ in range(8)]
    return Rows.of_documents(
        [Document(f"0.{at}", one, types=types) for at, one in enumerate(values)]
    )


def new_context():
    context = make_context()
    context.names.state.update({"since": "2026-03-10", "n": 0})
    context.names.state.row_keys = {"since": "since"}
    return context


def observed(step, *batches):
    store, context, seen = kernels.new_store(), new_context(), []
    for rows in batches:
        outcome = row_steps.run(RunBatches(1, step, (store.document(rows),), context), store)
        state = context.names.state
        values, declared = untagged(state.variables)
        seen.append((outcome, repr(sorted(values.items())), unnest(declared), state.unsaved))
    return seen


def without_folding(step):
    component = copy.copy(step.component)
    component.fold_rows = lambda *_: False
    return replace(step, component=component)


@pytest.mark.parametrize("settings", ASSIGNMENTS)
def test_folding_gives_the_variables_and_errors_of_single_documents(settings):
    step = parse(f"type: variable.set, {settings}")
    for seed in range(12):
        batches = orders(seed, 0), orders(seed // 2 + 100, seed % 3 / 5)
        assert observed(step, *batches) == observed(without_folding(step), *batches), seed
    for seed in range(2):
        assert step.component.fold_rows(orders(seed, 0), step.when, new_context())


@pytest.mark.parametrize(
    ("settings", "total"),
    [
        ("set: {n: $variables.n + price}", 0.6),
        ("set: {n: 'price > $variables.n ? price : $variables.n'}", "0.30"),
        ("set: {n: $variables.n + 0.1, since: price}, when: $variables.n < 9", 0.3),
        ("set: {since: price, n: $variables.since * 3}", 0.9),
    ],
)
def test_a_variable_calculates_exactly_with_decimals(settings, total):
    step, context = parse(f"type: variable.set, {settings}"), new_context()
    values = [{"price": price} for price in ("0.10", "0.20", "0.30")]
    rows = replace(Rows.of_values(values, {"price": "numeric(10,2)"}), parent="0")
    assert step.component.fold_rows(rows, step.when, context)
    ((_, variables, _, _),) = seen = observed(step, rows)
    assert f"('n', {total!r})" in variables
    assert seen == observed(without_folding(step), rows)


def test_a_row_in_the_middle_of_a_batch_still_exceeds_the_limit():
    step = parse("type: variable.set, set: {since: day}")
    step.component._limits = Limits(variables_bytes_max=100)
    rows = Rows.of_values([{"day": day} for day in ("a", "b" * 200, "c", "d")])
    ((outcome, *_),) = observed(step, replace(rows, parent="0"))
    assert [row.document.id for row in outcome.failed] == ["0.1"]


def changes(seed, count, odd):
    chance, values = random.Random(seed), []
    for _ in range(count):
        kind = chance.choice(("added", "changed", "removed"))
        value, before = (
            None if kind == absent else order(chance, odd, is_nested=seed % 4 == 3)
            for absent in ("removed", "added")
        )
        values.append({"change": kind, "value": value, "before": before})
    declared = "jsonb" if seed % 5 == 4 else nest(kernels.TYPES | {"meta": nest({"day": "date"})})
    return Rows.of_values(values, {"value": declared, "before": declared})


@pytest.mark.parametrize("source", ON_CHANGES)
def test_a_batch_of_changes_gets_the_types_of_single_documents(source):
    expression = parse(f"type: map, to: '{source}'").config.expression("to")
    names = make_context().names
    for seed in range(12):
        rows = changes(seed, 20, seed % 3 / 4)
        column, errors = evaluate_column(expression, rows, names)
        for at, document in enumerate(rows.documents()):
            result = column.values[at], column.value_types()[at]
            if at in errors:
                assert result[0] is NOTHING
            else:
                assert result == expression.typed(document, names), (seed, document)
