"""A key that an earlier `map` computes has its fixed spelling, and the document has today's."""

import pytest

from tests.unit.rehearsal.case_runner import problems

NAME = """- {id: name, type: map, to: {ref: 'id & "-" & suffix'}}\n"""
CASE = """
last: {find: [%s]}
input: [{id: 1, suffix: null}, {id: 2, suffix: null}, {id: 3, suffix: a}]
expect: {documents: [{key: 2-null, ref: 2-}]}
"""
END = """
- {id: find, type: diff, by: %(ref)s}
- {id: shown, type: map, to: {key: key, ref: value.%(ref)s}}
"""


@pytest.mark.parametrize(
    ("between", "ref", "stored"),
    [
        ("", "ref", "{ref: 1-null}, {ref: 3-a}"),
        ("- {id: rename, type: map, to: {nr: ref}}", "nr", "{nr: 1-null}, {nr: 3-a}"),
        (
            "- {id: nest, type: map, to: {order: $}}",
            "order.ref",
            "{order: {ref: 1-null}}, {order: {ref: 3-a}}",
        ),
    ],
)
def test_a_mapped_key_matches_its_stored_spelling(between: str, ref: str, stored: str) -> None:
    steps = NAME + between + END % {"ref": ref}
    assert problems(steps, CASE % stored, everywhere=True) == []


def test_a_process_cannot_see_the_spellings() -> None:
    steps = NAME + (
        "- {id: new, type: dedup, key: ref}\n"
        "- {id: shown, type: map, to: {n: \"$count($keys($properties)[$contains($, 'key')])\"}}\n"
    )
    assert problems(steps, "input: [{id: 1, suffix: null}]\nexpect: {documents: [{n: 0}]}") == []


def test_records_without_a_reference_get_keys_of_their_own() -> None:
    steps = """- {id: new, type: dedup, key: '"p-" & (ref ?? id)'}\n"""
    records = "[{id: 1, ref: null}, {id: 2, ref: null}]"
    assert problems(steps, f"input: {records}\nexpect: {{documents: {records}}}") == []


def test_a_default_makes_a_key_of_null() -> None:
    steps = """- {id: new, type: dedup, key: 'ref ?? "none"'}\n"""
    case = "input: [{ref: null}, {}]\nexpect: {documents: [{ref: null}]}"
    assert problems(steps, case) == []
