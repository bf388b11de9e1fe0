"""A long campaign needs no more memory than a short one."""

import weakref

from tests.simulation.gc_control import gc_paused


class _Run:
    """Refers to itself, as all that is simulated does."""

    def __init__(self) -> None:
        self.itself = self


def test_an_object_that_briefly_outlives_its_run_is_collected_soon() -> None:
    held, runs = None, []
    for _ in range(4):
        with gc_paused():
            # As a module that remembers whom it worked for last.
            held = _Run()
            runs.append(weakref.ref(held))

    assert held is not None
    assert [run() is None for run in runs[:2]] == [True, True]
