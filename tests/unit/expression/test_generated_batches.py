"""Generated expressions give a batch the values, types and errors of its single documents."""

from dataclasses import replace
from random import Random
from typing import Any

import pytest

from molecule.data.rows.arrow_columns import as_arrow, objects_of
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import Expression, compile_one, nested
from molecule.expression.names import NOT_KEPT, NULL, Names
from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId
from molecule.model.types.field_types import nest
from tests.unit.expression import language_cases
from tests.unit.expression.outcomes import ENGINE, assert_batch_agrees, seeds
from tests.unit.expression.value_cases import a_document, a_source

TYPES = {
    "number": "numeric",
    "money": "numeric(12,2)",
    "places": "integer",
    "time": "timestamptz",
    "text": "varchar(20)",
    "flag": "boolean",
    "object": nest({"a": "numeric"}),
}


def an_expression(random: Random) -> Expression:
    while True:
        sources = {key: a_source(random, "any", random.randrange(4)) for key in ("z", "b[]", "a")}
        try:
            if random.random() > 0.15:
                return compile_one(sources["z"], ENGINE, field="to.z")
            items = {key: compile_one(text, ENGINE, field=key) for key, text in sources.items()}
            return nested(items, ENGINE, field="to")
        except ExpressionError:
            continue


def a_batch(random: Random, form: str) -> Rows:
    disorder = random.choice([0, 0.02, 0.2])
    values: list[Any] = [
        a_document(random, disorder, has_all_fields=form != "shapes") for _ in range(6)
    ]
    if form == "shapes":
        values.append(random.choice([None, "a", 2.0, [], values[:2], b"ab"]))
    properties, documents = a_document(random, disorder), []
    for at, value in enumerate(values):
        types = TYPES if form == "typed" or (form == "arrow" and disorder) else {}
        if form == "mixed types":
            types = dict(random.sample(list(TYPES.items()), 3))
        if form == "own properties":
            properties = a_document(random, disorder)
        documents.append(Document(DocumentId(f"1.{at}"), value, properties=properties, types=types))
    rows = Rows.of_documents(documents)
    if form == "arrow":
        return replace(rows, columns={name: as_arrow(one) for name, one in rows.columns.items()})
    return rows


@pytest.mark.parametrize(
    "form", ["plain", "shapes", "typed", "mixed types", "arrow", "own properties"]
)
def test_functions_and_operators_agree(form: str) -> None:
    succeeded = total = 0
    for random in (Random(f"{form} {seed}") for seed in seeds(120)):
        rows, other = a_batch(random, form), a_document(random, 0.1)
        names = Names(
            parent=random.choice([other] * 8 + [None, NULL, NOT_KEPT, "a", [other]]),
            error=random.choice([other, other, None]),
            now_ms=1_700_000_000_123,
        )
        succeeded += assert_batch_agrees(an_expression(random), rows, names)
        total += len(rows)
    assert total / 2 < succeeded < total


def test_paths_and_lambdas_agree() -> None:
    inner = {"n": "numeric", "s": "text", "ns": "numeric[]", "f": "boolean"}
    for random in map(Random, seeds(120)):
        expression = compile_one(language_cases.a_source(random, 3), ENGINE)
        values = [language_cases.a_row(random) for _ in range(3)]
        types = random.choice([{}, inner | {"o": nest(inner), "rows": nest(inner)}])
        assert_batch_agrees(expression, Rows.of_values(values, types))


@pytest.mark.parametrize(
    "source",
    [
        *("o.a", "o.gone", "o.t", "o.t = p.t", "o.a != p.a", "o = p", "o.a = p.t", "o.a ?? 5"),
        *("l[0]", "l[-1]", "l[2] = l[0]", "$count(l)", "$count(o)", "$sum(l) + l[0]", "l.($ + 1)"),
        *("$exists(o.a) ? o.a * 2 : l[1]", "{'x': o.a, 'y': [l[0], p.t]}", "o.(a & t)"),
        "($count := function($x) { 9 }; $count(l))",
    ],
)
def test_nested_arrow_columns_agree(source: str) -> None:
    expression = compile_one(source, ENGINE)
    texts = ["a", "1", "2026-01-01T01:00:00+01:00", "2026-01-01T00:00:00Z", None]
    for random in map(Random, seeds(10)):
        columns = {}
        for name in "op":
            fields = {"a": random.choices([0, 1, 2, None], k=4), "t": random.choices(texts, k=4)}
            fields = {"a": [1, *fields["a"]], "t": ["a", *fields["t"]]}
            columns[name] = objects_of({at: as_arrow(Column(one)) for at, one in fields.items()})
        items = as_arrow(Column([1, *random.choices([0, 1, None], k=5)]))
        columns["l"] = items.in_lists([0, *sorted(random.choices(range(7), k=4)), 6], "")
        assert all(column.is_arrow for column in columns.values())
        assert_batch_agrees(expression, Rows(5, columns))
