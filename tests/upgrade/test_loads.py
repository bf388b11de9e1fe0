"""The current version finishes a release's interrupted loads, and continues from its progress."""

from pathlib import Path
from typing import Any

import pytest

from tests.upgrade import fixtures, loads, releases

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


@pytest.fixture(params=fixtures.releases_with(fixtures.LOADS))
def expected(request: pytest.FixtureRequest, tmp_path: Path) -> dict[str, Any]:
    return fixtures.unpack(request.param, fixtures.LOADS, tmp_path)


def test_loads_and_saved_progress_continue(expected: dict[str, Any], tmp_path: Path) -> None:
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
    results = continued["results"]
    assert [sent["control_number"] for sent in results.pop("edi")] == ["2"]
    del expected["continued"]["results"]["edi"]  # It names a new execution.
    assert results == expected["continued"]["results"]
    # The comparison above would also pass if the recording lacked the saved progress.
    assert [row["id"] for row in results["cursor"]] == [3, 4]
    assert results["diff"] == [{"change": "added", "id": 4}]
    assert results["dedup"] == [{"id": 4, "name": "d"}]
    assert results["variable"] == [{"runs": 2}]


def test_a_restore_repeats_a_recorded_erasure(expected: dict[str, Any], tmp_path: Path) -> None:
    assert loads.people_after_restore(releases.ROOT, tmp_path, expected) == ["kept"]
