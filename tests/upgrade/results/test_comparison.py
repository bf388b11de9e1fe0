"""The comparison of results excuses only what its list describes."""

import pytest

from tests.upgrade.results.comparison import Correction, Results, difference, problems

CORRECTION = Correction("Wrong total.", ("sum/*",), lambda run, job: run.current[job] == {"n": 2})
STALE = "the correction for sum/* explains no difference"


@pytest.mark.parametrize(
    ("job", "total", "expected"),
    [
        ("sum/1", 2, []),
        ("sum/1", 1, [STALE]),
        ("sum/1", 3, ["sum/1: n: 1 became 3; error: None", STALE]),
        ("other", 2, ["other: n: 1 became 2; error: None", STALE]),
    ],
)
def test_a_correction_needs_its_job_and_value(job: str, total: int, expected: list[str]) -> None:
    results = Results({job: {"n": 1}}, {job: {"n": total}})
    assert problems(results, [CORRECTION]) == expected


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ({"rows": [1]}, {"rows": [True]}, "rows: 0: 1 became True"),
        ({"rows": [1]}, {"rows": [1, 1]}, "rows: 1: nothing became 1"),
        ({"file a": None}, {}, "file a: None became nothing"),
        ({"error": "old wording"}, {"error": "new wording"}, ""),
    ],
)
def test_differences(before: dict, after: dict, expected: str) -> None:
    assert difference(before, after) == expected
