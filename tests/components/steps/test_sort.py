"""`sort`: what comes first, and what cannot be compared."""

from typing import Any

import pytest

from molecule.model.errors import StepError
from tests.components.builders import a_step
from tests.components.lists import outputs, values


def test_equal_documents_keep_their_order_in_both_directions() -> None:
    given = [{"k": k, "n": n} for n, k in enumerate([2, 1, 2, 1])]
    assert [item["n"] for item in values("{type: sort, by: k}", *given)] == [1, 3, 0, 2]
    down = "{type: sort, by: {by: k, order: descending}}"
    assert [item["n"] for item in values(down, *given)] == [0, 2, 1, 3]


def test_missing_values_sort_last_in_both_directions() -> None:
    given = [{"k": None}, {"k": 1}, {}, {"k": 2}]
    assert values("{type: sort, by: k}", *given) == [{"k": 1}, {"k": 2}, {"k": None}, {}]
    down = "{type: sort, by: {by: k, order: descending}}"
    assert values(down, *given) == [{"k": 2}, {"k": 1}, {"k": None}, {}]


def test_texts_are_compared_as_numbers_or_numbers_as_texts_when_told_so() -> None:
    assert values("{type: sort, by: $}", "10.00", "9.50") == ["10.00", "9.50"]
    as_number = "{type: sort, by: {by: $, as: number}}"
    assert values(as_number, "10.00", 9.5, "9.4") == ["9.4", 9.5, "10.00"]
    large = ["9007199254740993", "9007199254740992"]
    assert values(as_number, *large) == large[::-1]
    assert values("{type: sort, by: {by: $, as: text}}", 9, "A", 10) == [10, 9, "A"]


@pytest.mark.parametrize("mixed", [(1, "a"), ("a", 1), (True, 1), (False, "false")])
def test_kinds_are_not_compared_with_each_other(mixed: tuple[Any, ...]) -> None:
    with pytest.raises(StepError, match="cannot be compared; set as: number or as: text"):
        outputs("{type: sort, by: $}", *mixed)


def test_a_list_is_no_key_and_a_word_is_no_number() -> None:
    with pytest.raises(
        StepError, match=r"must return a text or number, but returned \[1,2\] for document 0"
    ):
        outputs("{type: sort, by: k}", {"k": [1, 2]})
    with pytest.raises(StepError, match='must return a number, but returned "n/a" for document 1'):
        outputs("{type: sort, by: {by: k, as: number}}", {"k": "1"}, {"k": "n/a"})


def test_documents_keep_their_ids() -> None:
    assert outputs("{type: sort, by: $}", 3, 1, 2) == [("1", 1), ("2", 2), ("0", 3)]


@pytest.mark.parametrize(
    ("by", "told"),
    [
        ("[]", "must contain at least one sort key"),
        ("{order: descending}", "by is missing"),
        ("{by: a, order: down}", "must be one of ascending, descending; got down"),
        ("{by: a, of: b}", "unknown field of"),
    ],
)
def test_a_key_that_makes_no_sense_is_refused(by: str, told: str) -> None:
    with pytest.raises(AssertionError, match=told):
        a_step(f"{{type: sort, by: {by}}}")
