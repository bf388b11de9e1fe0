"""The target answers as its mood says: late, twice, or not at all, and questions no better."""

import random

import pytest

from molecule.model.effect import Effect
from tests.simulation.clock import EventQueue
from tests.simulation.whole.target import Behaviour, Sent, Target

DEADLINE_S = 2.0
SEEDS = range(30)

Heard = list[tuple[float, int | str]]


def _heard(mood: Behaviour, seed: int, *, asks: bool = False) -> Heard:
    """What came of one request, and when: answers, and `arrived` for its effect."""
    queue = EventQueue()
    heard: Heard = []

    def hear(said: int | str) -> None:
        heard.append((queue.now_s, said))

    target = Target(queue, random.Random(seed), lambda _: hear("arrived"), behaviour=mood)
    if asks:
        target.ask("key", DEADLINE_S, hear)
    else:
        target.send(Sent("key", Effect.ONCE, b"", "worker", DEADLINE_S), hear)
    while queue.run_next(10 * DEADLINE_S):
        pass
    return heard


def test_a_request_reported_as_lost_arrives_before_its_deadline_and_is_answered() -> None:
    for seed in SEEDS:
        heard = _heard(Behaviour(twice=1.0), seed)

        assert [result for _, result in heard] == ["lost", "arrived", "taken"]
        assert heard[1][0] <= DEADLINE_S


@pytest.mark.parametrize("asks", [False, True])
def test_late_answers_come_before_and_behind_the_deadline(asks: bool) -> None:
    answered_s = [_heard(Behaviour(late=1.0), seed, asks=asks)[-1][0] for seed in SEEDS]

    assert min(answered_s) < DEADLINE_S < max(answered_s)


@pytest.mark.parametrize(
    ("mood", "answers"),
    [(Behaviour(), [0]), (Behaviour(refuses=1.0), ["refused"]), (Behaviour(mute=1.0), [])],
)
def test_a_question_meets_the_mood(mood: Behaviour, answers: list[int | str]) -> None:
    assert [result for _, result in _heard(mood, 1, asks=True)] == answers
    assert mood.was_felt == (answers != [0])
