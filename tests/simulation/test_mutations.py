"""Mutation tests: disabling any Raft safety check violates an invariant, as does PySyncObj.

A safety check whose removal goes unnoticed here is not tested anywhere.
"""

import random
import socket

import pytest

from tests.simulation import limits
from tests.simulation.library_copy import library
from tests.simulation.setups import FINDINGS, VOTERS_BY_FINDING, Setup
from tests.simulation.world import Report

SEEDS_MAX = 200
"""For the library, of which no medians are kept: one run of eleven breaks where it is rarest."""
FAULTS = 60


def _first_broken(
    seeds: random.Random, setups: list[Setup], *, runs_max: int = SEEDS_MAX
) -> Report | None:
    """The first run that breaks what an outsider can see."""
    for attempt in range(runs_max):
        report = setups[attempt % len(setups)].run(seeds.getrandbits(40))
        if report.violation is not None:
            return report
    return None


@pytest.mark.slow
@pytest.mark.parametrize("row", FINDINGS)
def test_replica_without_a_guard_breaks_an_invariant(seeds: random.Random, row: int) -> None:
    broken = _first_broken(
        seeds,
        [
            Setup(voters=voters, faults=FAULTS, guards_off=(row,))
            for voters in VOTERS_BY_FINDING.get(row, (3, 5))
        ],
        runs_max=limits.runs_max(str(row)),
    )

    assert broken is not None, f"nobody noticed that the guard of row {row} is off"


@pytest.mark.slow
@pytest.mark.parametrize("row", FINDINGS)
def test_unmodified_library_breaks_an_invariant_where_each_guard_stands(
    seeds: random.Random, row: int
) -> None:
    broken = _first_broken(
        seeds, [Setup(voters=voters, faults=FAULTS, member="library", aim=row) for voters in (3, 5)]
    )

    assert broken is not None, f"the library survived what row {row} is about"


@pytest.mark.slow
@pytest.mark.parametrize("row", FINDINGS)
def test_replica_with_all_guards_survives_what_breaks_it_without(
    seeds: random.Random, row: int
) -> None:
    for voters in (3, 5):
        seed = seeds.getrandbits(40)
        setup = Setup(voters=voters, faults=20, aim=row)

        report = setup.run(seed)

        assert report.violation is None, f"{report.violation}\n{setup.command(seed)}"


def test_the_unmodified_library_leaves_the_socket_module_to_others() -> None:
    library()

    assert socket.inet_ntop(socket.AF_INET6, bytes(15) + b"\x01") == "::1"
