"""The demo relaxes its timing only if its cores are busy."""

import pytest

from molecule.demo import timing_profile


def reading(*cores: tuple[int, int]) -> str:
    return "".join(
        f"cpu{at} {busy} 0 0 {idle} 0 0 0 0 0 0\n" for at, (busy, idle) in enumerate(cores)
    )


@pytest.mark.parametrize(
    ("cores", "profile"),
    [
        ({0, 1}, "normal"),
        ({1, 2}, "relaxed"),
        ({0, 1, 2}, "normal"),
        ({0}, "relaxed"),
        ({7}, "normal"),
    ],
)
def test_the_profile_follows_the_recent_idle_time_of_usable_cores(
    cores: set[int], profile: str
) -> None:
    before = reading((9000, 0), (9000, 0), (0, 9000))
    after = reading((9010, 90), (9010, 90), (100, 9000))

    assert timing_profile.choose(before, after, cores=cores) == profile
