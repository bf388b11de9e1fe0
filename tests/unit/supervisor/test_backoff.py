"""How long the supervisor waits before it starts a child again."""

from molecule.supervisor.child_programs import Backoff


def test_pause_doubles_while_a_child_dies_young_and_is_bounded() -> None:
    backoff = Backoff()
    pauses = [backoff.next_delay(0.5) for _ in range(8)]
    assert pauses[:4] == [0.2, 0.4, 0.8, 1.6]
    assert pauses[-2:] == [5.0, 5.0]


def test_long_run_resets_the_delay() -> None:
    backoff = Backoff()
    for _ in range(5):
        backoff.next_delay(0.5)
    assert backoff.next_delay(60.0) == 0.1
