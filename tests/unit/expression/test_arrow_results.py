"""An expression gives the same results on Arrow arrays as on single documents."""

import random

import pytest

from molecule.config import Limits
from molecule.data.rows.arrow_columns import as_arrow, objects_of
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import compile_one
from molecule.expression.names import Names

ENGINE = create_engine("test", Limits())
NUMBERS = [
    "0",
    "-0.00",
    "007",
    "2.5",
    "-2.5",
    "0.005",
    "-0.004",
    "19.99",
    "0.000001",
    "999999999999.5",
]
UNUSUAL = ["", None, "1e3", " 1", "1\n", "+1", ".5", "1.", "ß", "aB", "0.1234567", "9" * 19]


@pytest.mark.parametrize(
    "source",
    [
        "$round_half_up(a, 0)",
        "$round_half_up($mul(a, b), 6)",
        "$round_half_up($mul(a, $sub(1, b ? b : 0)), 2)",
        "$round_half_up($add($round_half_up(a ?: '0.15', 1), $mul(b, -1.19)), 3)",
        "$uppercase(a)",
        "$",
    ],
)
def test_results_equal_those_of_single_documents(source):
    expression, pick, evaluated = compile_one(source, ENGINE), random.Random(2).choice, 0
    for _ in range(120):
        fields = {name: Column([pick(NUMBERS), pick(NUMBERS * 3 + UNUSUAL)]) for name in "ba"}
        rows = Rows(2, {name: as_arrow(one) for name, one in fields.items()})
        if result := expression.program.run_in_arrow(rows):
            evaluated += 1
            assert repr(result.values) == repr(
                [expression.of(row, {}, Names()) for row in rows.values()]
            )
    assert evaluated > 30


def test_a_condition_that_may_spell_zero_is_left_to_single_documents():
    rows = Rows(1, {"a": as_arrow(Column(["2"])), "b": as_arrow(Column(["0"]))})
    assert compile_one("$round_half_up(b ? a : 0, 2)", ENGINE).program.run_in_arrow(rows) is None


@pytest.mark.parametrize(
    "other",
    [
        None,
        [],
        "x",
        {"a": 1},
        {"b": "x", "a": 1},
        {"a": 1, "b": b"x"},
        *({"a": a, "b": "x"} for a in (1.0, True, 2**60, 2**63)),
    ],
)
def test_joining_columns_changes_no_value(other):
    first, alike = (
        objects_of({"a": as_arrow(Column([1])), "b": as_arrow(Column(["x"]))}),
        {"a": None, "b": "y"},
    )
    assert Column.concat([first, Column([alike])]).is_arrow
    joined = Column.concat([first, Column([alike, other])])
    assert (joined.is_arrow, repr(joined.values[2])) == (False, repr(other))
