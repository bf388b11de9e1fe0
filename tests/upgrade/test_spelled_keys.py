"""Stored keys still match, although their expressions now spell a value differently."""

from pathlib import Path

import pytest

from tests.upgrade import fixtures, releases, spelled_keys

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


@pytest.mark.parametrize("release", fixtures.releases_with(fixtures.SPELLED_KEYS))
def test_no_record_is_sent_again(release: str, tmp_path: Path) -> None:
    expected = fixtures.unpack(release, fixtures.SPELLED_KEYS, tmp_path)
    sent, names = expected["sent"]["requests"], [*spelled_keys.sending(), "hook", "submit"]
    assert {name: sorted(sent[name]) for name in sent} == {name: ["1", "2", "3"] for name in names}

    continued = spelled_keys.continue_work(releases.ROOT, tmp_path, expected)

    # The target gets every request with an effect key again, and recognizes it by that key.
    received, keyed = continued["requests"], [one for one in names if one.startswith("effect-")]
    assert {name: received[name] for name in keyed} == {
        name: expected["continued"]["requests"][name] for name in keyed
    }
    others = [one for one in names if one not in keyed]
    assert {name: sorted(received[name]) for name in others} == {name: ["4"] for name in others}
    assert continued["booked"] == continued["created"] == [1, 2, 3, 4]
    assert continued["updated"] == []
    assert continued["held"] == [sorted(f"held-{one}" for one in spelled_keys.CONDITIONS), []]
