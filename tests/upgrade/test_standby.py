"""A release's standby follows the current version, and finishes its work after a promotion."""

from pathlib import Path

import pytest

from tests.upgrade import fixtures, releases, standby

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


@pytest.mark.parametrize("release", fixtures.releases_with(fixtures.STANDBY))
def test_a_standby_catches_up_and_takes_over(release: str, tmp_path: Path) -> None:
    expected = fixtures.unpack(release, fixtures.STANDBY, tmp_path)

    continued = standby.continue_work(releases.ROOT, tmp_path, expected)

    assert continued == expected["continued"]
    assert continued["before"] == {"standby": "dc2", "voters": ["n1"], "protection": "on"}
    assert continued["promotion"] == {"voters": ["s1"], "protected": True, "missing_documents": 0}
    assert continued["missed"] == standby.MISSED
    assert continued["resubmitted"] == expected["executions"]["completed"]
    assert [request["path"] for request in continued["requests"]] == [
        "/after/dead-letter",
        "/after/in-doubt",
        "/after/waiting",
        "/approved/approval",
    ]
