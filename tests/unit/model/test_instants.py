"""Parsing valid and invalid timestamps."""

import pytest

from molecule.model import instants


@pytest.mark.parametrize(
    ("text", "at_ms"),
    [
        ("2026-01-31T12:00:00+02:00", 1_769_853_600_000),
        ("1970-01-01T00:00:00Z", 0),
        # Both lie outside of the years that can be converted to another zone.
        ("0001-01-01T00:00:00+14:00", None),
        ("9999-12-31T23:59:59-12:00", None),
    ],
)
def test_instants_at_the_edge_of_time_are_refused_and_break_nothing(
    text: str, at_ms: int | None
) -> None:
    assert instants.milliseconds(text) == at_ms
