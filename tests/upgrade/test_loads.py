"""The current version finishes a release's interrupted loads, and continues from its progress."""

from pathlib import Path

import pytest

from tests.upgrade import fixtures, loads, releases

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


every_release = pytest.mark.parametrize("release", fixtures.releases_with(fixtures.LOADS))
HELD = {
    "0.4.0": ["edi", "variable"],
    "0.5.0": ["variable"],
    "0.6.0": ["edi", "variable"],
    "0.7.0": ["edi", "variable"],
}
"""In language version 1, these releases took an X12 group's version from the partner."""


@every_release
def test_loads_and_saved_progress_continue(release: str, tmp_path: Path) -> None:
    expected = fixtures.unpack(release, fixtures.LOADS, tmp_path)
    systems = tmp_path / "systems"
    good = [row for row in loads.source_rows() if row[0] not in loads.REFUSED]
    for name in loads.LOADS:
        assert 0 < len(loads.loaded_rows(systems, name)) < len(good), f"{name} must be midway"

    continued = loads.continue_work(releases.ROOT, tmp_path, expected)

    by_path = sorted(good, key=lambda row: row[0] % 3 == 0)
    for name in loads.LOADS:
        assert loads.loaded_rows(systems, name) == (by_path if name == "in-decision" else good), (
            name
        )
    assert continued["rejected"] == {name: list(loads.REFUSED) for name in loads.LOADS}
    assert continued["held"] == HELD.get(release, [])
    results = continued["results"]
    assert [sent["control_number"] for sent in results.pop("edi")] == ["2"]
    del expected["continued"]["results"]["edi"]  # It names a new execution.
    assert results == expected["continued"]["results"]
    # The comparison above would also pass if the recording lacked the saved progress.
    assert [row["id"] for row in results["cursor"]] == [3, 4]
    assert results["diff"] == [{"change": "added", "id": 4}]
    assert results["dedup"] == [{"id": 4, "name": "d"}]
    assert results["variable"] == [{"runs": 2}]


@every_release
def test_a_restore_repeats_a_recorded_erasure(release: str, tmp_path: Path) -> None:
    expected = fixtures.unpack(release, fixtures.LOADS, tmp_path)
    assert loads.people_after_restore(releases.ROOT, tmp_path, expected) == ["kept"]
