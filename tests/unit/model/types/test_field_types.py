"""Field types survive every conversion between documents, rows and bytes."""

import random

import pytest

from molecule.data.rows import row_batches
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.model.codec import payload
from molecule.model.document import Batch, Document, DocumentRef
from molecule.model.types.field_types import nest, shared_type

MONEY = "numeric(10,2)"
CELLS = [("9.00", MONEY), (None, MONEY), ("9.00", ""), (7, "integer"), ("/9g=", "bytea")]


def facts(documents):
    return [(one, list(one.value), dict(one.types)) for one in documents]


def stored(rows):
    batch = Batch(DocumentRef("d", 0), len(rows), 1, parent=rows.parent, first=rows.first)
    holder = Document("b", batch, rows.media_type, rows.properties)
    return row_batches.decode(row_batches.encode(rows), holder)


@pytest.mark.parametrize("seed", range(40))
def test_documents_survive_batches_and_payloads(seed):
    rng, documents = random.Random(seed), []
    for at in range(8):
        names = ["a", "b"] if seed % 2 else rng.sample("abc", rng.randrange(3))
        cells = {name: rng.choice(CELLS[: 1 + seed % 5]) for name in names}
        documents.append(
            Document(
                f"0.{at}" if seed % 3 else f"{at % 2}.x{at}",
                {name: cell for name, (cell, _) in cells.items()},
                properties={"n": at // (1 + seed)},
                types={name: declared for name, (_, declared) in cells.items() if declared},
            )
        )
    cut = rng.randrange(1, 8)
    parts = [stored(Rows.of_documents(part)) for part in (documents[:cut], documents[cut:])]
    rows = stored(Rows.concat([Rows(0), *parts]))
    assert facts(rows.documents()) == facts(documents)
    assert facts(rows.take([5, 2]).documents()) == facts([documents[5], documents[2]])
    assert rows.names or not seed % 2
    encoded = payload.encode_documents(documents)
    assert facts(payload.decode_documents(encoded)) == facts(documents)


@pytest.mark.parametrize(
    ("output", "types"),
    [
        ({"amount": "9.00", "new": 1}, {"amount": MONEY}),
        ({"amount": "nine"}, {}),
        ({"total": "9.00", "other": 7}, {"total": MONEY}),
        ({"image": "/9g="}, {"image": "bytea"}),
        ({"lines": [{"id": 7}]}, {"lines": nest({"id": "integer"})}),
        ("9.00", {}),
    ],
)
def test_only_unchanged_fields_keep_their_types(output, types):
    value = {"id": 7, "amount": "9.00", "photo": b"\xff\xd8"}
    document = Document("0", value, types={"id": "integer", "amount": MONEY})
    assert document.with_value(output).types == types
    assert Rows.of_documents([document]).with_values([output]).types == types


@pytest.mark.parametrize(
    ("types", "values", "shared"),
    [
        ([MONEY, ""], ["9.00", None], MONEY),
        ([MONEY, ""], ["9.00", 1.125], "numeric"),
        ([MONEY, ""], ["9.00", "007"], ""),
        ([MONEY, "integer"], ["9.00", 1], "numeric"),
        (["date", ""], ["2026-02-28", "2026-02-30"], ""),
        (["bytea", ""], ["/9g=", "none"], ""),
    ],
)
def test_a_column_gets_a_type_that_holds_all_values(types, values, shared):
    assert shared_type(types, values) == shared


def test_only_binary_strings_become_bytes():
    column = Column.of_typed(["/9g=", "none"], ["bytea", ""])
    assert column.with_bytes().values == [b"\xff\xd8", "none"]
