"""The current version continues a release's replication, typed checkpoints and dead letters."""

import hmac
from pathlib import Path

import pytest

from tests.upgrade import fixtures, releases, warehouse
from tests.upgrade.test_data_directory import differences

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


@pytest.mark.parametrize("release", fixtures.releases_with(fixtures.WAREHOUSE))
def test_typed_rows_and_changes_reach_their_tables(release: str, tmp_path: Path) -> None:
    expected = fixtures.unpack(release, fixtures.WAREHOUSE, tmp_path)
    systems = tmp_path / "systems"
    assert [path.parent.name for path in systems.glob("lake/*/_delta_log")] == ["customers"]

    continued = warehouse.continue_work(releases.ROOT, tmp_path, expected)

    assert list(differences(expected["continued"], continued, "")) == []
    for size in warehouse.SIZES:
        rows = warehouse.typed_rows(size)
        assert warehouse.rows_of(systems, f"waiting_{size}") == rows
        assert warehouse.rows_of(systems, f"refused_{size}") == [rows[n] for n in warehouse.REFUSED]
    # Ada was deleted at the source. Her row remains only if the saved cursor prevented a reload.
    customers = [(1, "Ada", 1), (2, "Robert", 4), (3, "Zoë", 3), (4, "Dan", 5)]
    assert warehouse.rows_of(systems, "customers") == [
        {"id": number, "name": name, "email": hashed(f"mail-{number}"), "revision": revision}
        for number, name, revision in customers
    ]


def hashed(value: str) -> str:
    return hmac.digest(warehouse.HASH_KEY.encode(), value.encode(), "sha256").hex()
