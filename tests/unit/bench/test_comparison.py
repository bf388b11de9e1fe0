"""The comparison with a peer system takes ratios within pairs and compares them with goals."""

from typing import Any

import pytest

from tests.bench.figures import Goal
from tests.bench.peer import comparison
from tests.bench.peer.client import Call
from tools.performance_page import MEASUREMENTS


def rows_of(*pairs: tuple[int, int]) -> list[dict[str, Any]]:
    compared = comparison.Comparison(lambda _line: None)
    for target in comparison.TARGETS:
        goal = Goal(target.workload, target.name, "executions/s")
        for ours, theirs in pairs:
            compared.molecule.note(goal, ours, cpu_us_each={"leader": ours // 10, "target": 0})
            compared.restate.note(goal, theirs, cpu_us_each={"servers": theirs})
    return compared.rows()


def test_the_ratio_is_the_median_of_the_pairs_and_not_the_ratio_of_the_medians() -> None:
    row = rows_of((400, 100), (900, 600), (2_000, 500))[0]
    assert (row["molecule"]["median"], row["peer"]["median"]) == (900, 500)
    assert (row["ratio"]["runs"], row["ratio"]["median"]) == ([4, 1.5, 4], 4)


def test_a_high_ratio_meets_only_the_throughput_goals() -> None:
    met = [row["ratio"]["name"] for row in rows_of((400, 100)) if row["ratio"]["met"]]
    assert met == [
        "one `map` step, 128 callers",
        "three durable HTTP calls, 128 callers",
        "a listener with one `map`, 128 callers",
    ]


@pytest.mark.parametrize(
    ("theirs", "cells"),
    [
        ((600, 400), "500 executions/s | 2.75 (2.0 to 3.5) | Molecule"),
        ((2_400, 700), "1,550 executions/s | 1.25 (0.5 to 2.0) | Molecule, in some pairs"),
        ((2_400, 2_800), "2,600 executions/s | 0.5 (0.5 to 0.5) | Restate"),
    ],
)
def test_the_table_names_the_better_system(theirs: tuple[int, int], cells: str) -> None:
    rows = rows_of((1_200, theirs[0]), (1_400, theirs[1]))
    peer = {"version": "1.8.1", "sdk": "1.5.5"}
    table = MEASUREMENTS["restate"].format({"peer": peer, "throughput_s": 10, "rows": rows})
    assert f"| 1,300 executions/s | {cells} |" in table
    assert "medians of 2 pairs. Throughput was measured for 10 s." in table


def test_only_unique_calls_vary_their_body() -> None:
    for is_unique, distinct in ((False, 1), (True, 3)):
        bodies = Call([], {"input": {"padding": "x"}}, [], {}, is_unique=is_unique).bodies()
        assert len({next(bodies) for _ in range(3)}) == distinct
