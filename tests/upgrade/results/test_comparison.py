"""The comparison of results excuses only what its list describes."""

import pytest

from tests.upgrade.results.comparison import Correction, Results, by_column_name, changes, problems

CORRECTION = Correction("Wrong total.", ("sum/*",), lambda change, _: change.after == 2)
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


def test_a_correction_excuses_no_other_change_of_its_job() -> None:
    results = Results({"sum/1": {"n": 1, "m": 1}}, {"sum/1": {"n": 2, "m": 3}})
    assert problems(results, [CORRECTION]) == ["sum/1: m: 1 became 3; error: None"]


@pytest.mark.parametrize(
    ("after", "is_same"),
    [
        ('{"b":[1,2],"a":1.50}', True),
        ('{"b":[2,1],"a":1.50}', False),
        ('{"b":[1,2],"a":1.5}', False),
        ('{"b":[1,2],"a":"1.50"}', False),
        ('{"b": [1,2],"a":1.50}', False),
        ('{"a":[1,2],"b":1.50}', False),
    ],
)
def test_json_may_differ_only_in_the_order_of_fields(after: str, is_same: bool) -> None:
    assert any(changes({"body": '{"a":1.50,"b":[1,2]}'}, {"body": after})) != is_same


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
    assert "".join(map(str, changes(before, after))) == expected


def test_a_cell_is_compared_with_that_of_its_column() -> None:
    def sheet(*rows: str):
        return by_column_name({"job": {"file a.xlsx": {"Sheet1": list(rows)}}})

    before = sheet("('a', 'b')", "(1, '2')")
    assert sheet("('b', 'a')", "('2', 1)") == before
    assert sheet("('b', 'a')", "(1, '2')") != before
    assert sheet("('b', 'a')", "(2, 1)") != before
