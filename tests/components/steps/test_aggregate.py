"""`aggregate`: groups, and sums that lose no digit."""

from typing import Any

import pytest

from molecule.model.errors import StepError
from molecule.model.types.exact_number import ExactNumber
from tests.components.builders import a_step
from tests.components.lists import outputs, values


def summed(*numbers: Any) -> Any:
    (found,) = values("{type: aggregate, sum: {s: $}}", *numbers)
    return found["s"]


def test_groups_keep_the_id_of_their_first_document_and_its_place() -> None:
    given = [{"k": k, "n": n} for n, k in enumerate("baab")]
    assert outputs("{type: aggregate, by: {k: k}, list: {ns: n}}", *given) == [
        ("0", {"k": "b", "ns": [0, 3]}),
        ("1", {"k": "a", "ns": [1, 2]}),
    ]


def test_sums_are_exact() -> None:
    assert summed(0.1, 0.2) == 0.3
    assert summed(*[0.1] * 10) == 1
    assert summed("0.10", 2, "9999999999999999.90") == "10000000000000002.00"
    assert summed(2**53 - 1, 2) == 9007199254740993
    assert summed(1e300, 1e-300) == f"1{'0' * 300}.{'0' * 299}1"


def test_a_sum_refuses_what_is_no_number() -> None:
    for wrong in ("n/a", "1e5", [1], True):
        with pytest.raises(StepError, match=r"sum.s: must return numbers, but returned"):
            summed(1, wrong)


def test_null_and_nothing_count_for_no_sum_and_no_average() -> None:
    config = "{type: aggregate, count: n, sum: {s: v}, average: {a: v}, min: {least: v}}"
    assert values(config, {"v": 4}, {"v": None}, {}, {"v": ""}, {"v": 1}) == [
        {"n": 5, "s": 5, "a": 2.5, "least": 1}
    ]
    assert values(config, {}) == [{"n": 1, "s": 0, "a": None, "least": None}]


def test_averages_are_rounded_numbers_or_texts() -> None:
    config = "{type: aggregate, average: {a: $}}"
    assert values(config, 1, 0, 0) == [{"a": ExactNumber("0." + "3" * 34)}]
    assert values(config, "10.00", "0.00", "0.00") == [{"a": "3.333333333333333333333333333"}]


def test_least_and_greatest_compare_decimal_texts_by_value_and_dates_by_letters() -> None:
    config = "{type: aggregate, min: {least: $}, max: {most: $}}"
    assert values(config, "9.50", "10.00") == [{"least": "9.50", "most": "10.00"}]
    dates = ["2026-01-02", "2025-12-31"]
    assert values(config, *dates) == [{"least": dates[1], "most": dates[0]}]
    with pytest.raises(StepError, match=r'min\.least: "n/a" cannot be compared'):
        values(config, "9", "10", "n/a")


def test_jsonata_sees_the_values_of_the_group() -> None:
    config = "{type: aggregate, by: {k: k}, to: {many: $count($), 'ns[]': n}}"
    given = [{"k": 1, "n": 1}, {"k": 2, "n": 2}, {"k": 1, "n": 3}]
    assert values(config, *given) == [
        {"k": 1, "many": 2, "ns": [1, 3]},
        {"k": 2, "many": 1, "ns": [2]},
    ]


def test_first_and_last_are_those_of_documents_that_yield_one() -> None:
    config = "{type: aggregate, first: {a: v}, last: {z: v}}"
    assert values(config, {}, {"v": 1}, {"v": 2}, {}) == [{"a": 1, "z": 2}]


def test_null_and_a_missing_key_are_one_group() -> None:
    config = "{type: aggregate, by: {k: k}, count: n}"
    assert values(config, {"k": None}, {"k": "null"}) == [
        {"k": None, "n": 1},
        {"k": "null", "n": 1},
    ]
    assert values(config, {"k": None}, {}) == [{"k": None, "n": 2}]


@pytest.mark.parametrize(
    ("config", "told"),
    [
        ("by: {a: a}", "aggregate needs count, to or one of sum"),
        ("count: a, sum: {a: b}", "more than one output field is named a"),
        ("sum: {'a[]': b}", r"only names under `to` may end in \[\]"),
    ],
)
def test_fields_that_make_no_sense_are_refused(config: str, told: str) -> None:
    with pytest.raises(AssertionError, match=told):
        a_step(f"{{type: aggregate, {config}}}")
