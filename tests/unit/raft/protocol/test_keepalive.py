"""Tracking which heartbeat rounds a majority has acknowledged, and when."""

from molecule.raft.protocol.keepalive import KeepAliveRounds


def a_leader(*others: str, now: float = 0.0) -> KeepAliveRounds:
    rounds = KeepAliveRounds(others)
    rounds.become_leader(now)
    return rounds


def test_an_answer_from_one_of_two_followers_gives_a_keepalive_its_majority() -> None:
    rounds = a_leader("b", "c")
    number = rounds.start_round(1.0)
    assert rounds.majority_round() < number

    rounds.record_response("c", number)

    assert rounds.majority_round() == number


def test_two_of_four_followers_are_needed_among_five() -> None:
    rounds = a_leader("b", "c", "d", "e")
    number = rounds.start_round(1.0)
    rounds.record_response("b", number)
    assert rounds.majority_round() < number

    rounds.record_response("d", number)

    assert rounds.majority_round() == number


def test_a_leader_alone_is_its_own_majority() -> None:
    rounds = a_leader()

    number = rounds.start_round(5.0)

    assert rounds.majority_round() == number
    assert rounds.majority_contact_time(7.0) == 7.0


def test_an_answer_proves_the_moment_of_the_question_not_of_its_arrival() -> None:
    rounds = a_leader("b", "c", now=0.0)
    number = rounds.start_round(1.0)
    rounds.start_round(2.0)

    rounds.record_response("b", number)

    assert rounds.majority_contact_time(9.0) == 1.0


def test_an_answer_to_an_earlier_leadership_proves_nothing() -> None:
    rounds = a_leader("b", "c")
    old = rounds.start_round(1.0)
    rounds.become_leader(5.0)

    rounds.record_response("b", old)

    assert rounds.majority_contact_time(9.0) == 5.0
    assert rounds.majority_round() <= old


def test_rounds_nobody_answers_are_forgotten() -> None:
    rounds = a_leader("b", "c")
    number = rounds.start_round(1.0)
    rounds.forget_before(2.0)

    rounds.record_response("b", number)

    assert rounds.majority_contact_time(9.0) == 0.0


def _ask(rounds: KeepAliveRounds, *, silent: str = "") -> list[str]:
    number = rounds.start_round(0.0)
    responders = rounds.choose_responders(take_turns=True)
    for peer in responders:
        if peer != silent:
            rounds.record_response(peer, number)
    return responders


def test_idle_voters_take_turns_and_every_round_reaches_a_majority() -> None:
    rounds = KeepAliveRounds(("b", "c", "d", "e", "learner"), voters=("b", "c", "d", "e"))
    rounds.become_leader(0.0)
    for expected in (["b", "c"], ["d", "e"], ["b", "c"]):
        assert _ask(rounds) == [*expected, "learner"]
        assert rounds.majority_round() == rounds.number


def test_all_followers_are_asked_while_one_owes_a_response() -> None:
    rounds = KeepAliveRounds(("b", "c"))
    rounds.become_leader(0.0)
    assert _ask(rounds, silent="b") == ["b"]
    assert _ask(rounds, silent="b") == ["b", "c"]
    assert rounds.majority_round() == rounds.number
    assert _ask(rounds) == ["b", "c"]
    assert _ask(rounds) == ["b"]
