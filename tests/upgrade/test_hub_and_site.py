"""The current version opens a release's hub, site and backup, and delivers buffered events."""

from pathlib import Path
from typing import Any

import pytest

from tests.upgrade import fixtures, hub_and_site, releases
from tests.upgrade.data_directory import LARGE_TEXT
from tests.upgrade.test_data_directory import differences

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


@pytest.fixture(params=fixtures.releases_with(fixtures.HUB_AND_SITE))
def expected(request: pytest.FixtureRequest, tmp_path: Path) -> dict[str, Any]:
    expected = fixtures.unpack(request.param, fixtures.HUB_AND_SITE, tmp_path)
    for run in ("continued", "restored"):
        # A draft is migrated when it is read, like a stored version.
        files = expected[run]["responses"][f"drafts/{expected['draft']}"]["files"]
        files |= {path: text.replace("molecule: 1", "molecule: 2") for path, text in files.items()}
    return expected


def assert_whole(observed: dict[str, Any], expected: dict[str, Any]) -> None:
    """Check the values themselves, because a comparison would pass on an empty recording."""
    assert observed["sign_in"] == 200
    assert observed["tokens"] == {"valid": [200, 403], "revoked": [401, 401]}
    assert observed["audit_valid"]
    assert observed["site_labels"] == {"region": "eu"}
    responses = observed["responses"]
    assert responses["environments/test/encryption"]["encrypted"]
    assert "äöü" in responses[f"drafts/{expected['draft']}"]["files"]["processes/unfinished.yaml"]
    assert [
        responses[f"executions/{execution}/result"]["documents"][0]["value"]
        for execution in expected["executions"]
    ] == [{"name": "backed-up", "text": LARGE_TEXT}, {"name": "archived"}]


def test_a_hub_and_its_site_continue(expected: dict[str, Any], tmp_path: Path) -> None:
    stored = [path for path in (tmp_path / "hub/data").rglob("*") if path.is_file()]
    assert not any(b"line 00001" in path.read_bytes() for path in stored), "it is not encrypted"

    continued = hub_and_site.continue_work(releases.ROOT, tmp_path, expected)

    assert list(differences(expected["continued"], continued, "")) == []
    assert_whole(continued, expected)
    assert continued["anchored"]
    assert continued["audit_records_kept"] == len(expected["audit"]) > 0
    assert continued["buffered"] == len(hub_and_site.PARCELS) - 1
    assert continued["parcels"] == list(hub_and_site.PARCELS)


def test_a_backup_and_its_log_archive_restore(expected: dict[str, Any], tmp_path: Path) -> None:
    restored = hub_and_site.restore_backup(releases.ROOT, tmp_path, expected)

    assert list(differences(expected["restored"], restored, "")) == []
    assert_whole(restored, expected)
