"""A release's record keys, baselines and links still match, also after its files are rewritten."""

from pathlib import Path
from typing import Any

import pytest

from tests.upgrade import fixtures, keys, releases

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


def effects_of(*invoices: int) -> dict[str, Any]:
    """Return what the targets show after a run in which only these invoices are new."""
    last = invoices[-1]
    return {
        "requests": sorted(
            f"/{name}-{language}/{invoice}"
            for name in keys.POSTING
            for language in keys.LANGUAGES
            for invoice in invoices
        ),
        "booked": [list(range(1, last + 1)) for _ in keys.LANGUAGES],
        "people": [[f"ann{last}", "bob"] for _ in keys.LANGUAGES],
    }


@pytest.mark.parametrize("release", fixtures.releases_with(fixtures.KEYS))
def test_only_new_records_reach_the_targets(release: str, tmp_path: Path) -> None:
    expected = fixtures.unpack(release, fixtures.KEYS, tmp_path)
    assert expected["sent"] == effects_of(1, 2, 3)

    continued = keys.continue_work(releases.ROOT, tmp_path, expected)

    assert continued["stored"] == effects_of(4)
    assert continued["rewritten"] == effects_of(5)
    # The held execution has had its signal, but writes nothing until the new version is applied.
    assert continued["held"] == [[keys.REFRESH], []]
    assert continued["reports"] == [[0], [1, 2, 3]]
