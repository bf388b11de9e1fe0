"""Options that many commands have."""

import pytest

from molecule.cli.client import options
from molecule.cli.client.failures import Failure


@pytest.mark.parametrize(
    ("text", "at_ms"),
    [
        ("2023-11-14T23:13:20.567Z", 1_700_003_600_567),
        ("2023-11-15 00:13:20+01:00", 1_700_003_600_000),
        ("1700003600567", 1_700_003_600_567),
    ],
)
def test_an_instant_is_exact(text: str, at_ms: int) -> None:
    assert options.parse_time_ms(text, "--until") == at_ms


@pytest.mark.parametrize("text", ["2023-11-14T23:13:20", "noon", ""])
def test_an_invalid_time_is_refused(text: str) -> None:
    with pytest.raises(Failure, match="--until"):
        options.parse_time_ms(text, "--until")


def test_more_time_than_there_was_is_the_first_instant_and_no_bound_less() -> None:
    assert options.parse_time_ms("999999999d", "--until") == 1
