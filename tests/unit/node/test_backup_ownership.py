"""Which backups belong to a cluster after restores, promotions and reinstalls."""

import pytest

from molecule.node.backup.ownership import FileOrigin, group_by_cluster, history_of
from molecule.support import restore_receipt

HOUR_MS = 3_600_000


def origin(directory_ids, *, generation=0, hour=0):
    return FileOrigin(frozenset(directory_ids), generation * HOUR_MS, hour * HOUR_MS)


def test_a_restored_cluster_continues_the_one_that_it_replaces():
    files = {
        "1": origin("abc", hour=1),
        "2": origin("xyz", hour=2),  # An empty reinstall.
        "4": origin("abcd", generation=3, hour=4),
    }
    assert history_of(origin("abcd", generation=3), files) == ["1", "4"]
    assert group_by_cluster(files) == [["1", "4"], ["2"]]


def test_a_primary_that_outlives_a_promotion_keeps_its_later_backups():
    files = {
        "1": origin("abc", hour=1),
        "3": origin("abc", generation=2, hour=3),
        "4": origin("abc", hour=4),
    }
    assert history_of(origin("abc", generation=2), files) == ["1", "3"]
    assert history_of(origin("abc"), files) == ["1", "4"]
    assert group_by_cluster(files) == [["1", "3"], ["4"]]


def test_a_cluster_that_has_replaced_every_member_keeps_its_backups():
    files = {"1": origin("ab", hour=1), "2": origin("bc", hour=2)}
    assert history_of(origin("cd"), files) == ["1", "2"]


@pytest.mark.parametrize(
    ("requested", "receipt", "was_restored", "is_skipped"),
    [
        ("", "", False, False),
        ("latest", "", False, True),
        ("latest", "", True, False),
        ("latest until 2026-01-31T12:00:00Z", "latest 2026-01-31T12:00:00Z", True, False),
        ("other.backup", "latest", True, True),
    ],
)
def test_a_requested_restore_that_was_not_performed(requested, receipt, was_restored, is_skipped):
    environ = {restore_receipt.REQUEST_VARIABLE: requested}
    assert restore_receipt.is_skipped(environ, receipt, was_restored=was_restored) == is_skipped
