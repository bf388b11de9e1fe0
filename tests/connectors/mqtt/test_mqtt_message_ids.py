"""MQTT message ids: only a redelivery gets the id of an earlier message."""

from dataclasses import dataclass

from hypothesis import given
from hypothesis import strategies as st

from molecule.connectors.mqtt.message_ids import EraTracker


@dataclass
class Sent:
    mid: int
    dup: bool = False
    qos: int = 1


class Receiver:
    """One connection after another; each may end before what it named is acknowledged."""

    def __init__(self) -> None:
        self.committed = 0
        self.is_reused = False

    def connects(self) -> EraTracker:
        return EraTracker(self.committed, is_reused=self.is_reused)

    def names(self, eras: EraTracker, *packets: Sent) -> list[str | None]:
        found: list[str | None] = []
        left = list(packets)
        while left:
            count = eras.covers(left)
            if count:
                found += [eras.message_id(packet) for packet in left[:count]]
                left = left[count:]
            else:
                eras.start(self.committed + 1)
                self.committed, self.is_reused = eras.current, eras.is_reused
        return found


def test_a_repeat_on_the_next_connection_has_the_name_of_the_first_time() -> None:
    receiver = Receiver()
    first = receiver.names(receiver.connects(), Sent(7), Sent(8), Sent(9))
    assert len(set(first)) == 3
    later = receiver.connects()
    assert receiver.names(later, Sent(8, dup=True), Sent(9, dup=True)) == first[1:]
    assert receiver.names(later, Sent(10), Sent(8))[1] not in first


def test_a_number_that_comes_again_at_once_names_another_message() -> None:
    receiver = Receiver()
    eras = receiver.connects()
    names = [receiver.names(eras, Sent(1))[0] for _ in range(3)]
    assert len(set(names)) == 3
    # Its repeat cannot be told from a fourth message, so it is nobody's.
    assert receiver.names(receiver.connects(), Sent(1, dup=True)) == [None]


def test_qos_0_messages_do_not_split_a_batch() -> None:
    """Else each would be committed alone, and more would come than leaves."""
    eras = EraTracker(before=5)
    assert eras.covers([Sent(0, qos=0)] * 100) == 100
    eras.start(6)
    assert eras.covers([Sent(1), Sent(0, qos=0), Sent(0, qos=0), Sent(2)]) == 4


def test_numbers_that_begin_again_after_65535_are_no_reason_for_doubt() -> None:
    receiver = Receiver()
    eras = receiver.connects()
    numbers = [Sent(n % 65_535 + 1) for n in range(2 * 65_535)]
    names = receiver.names(eras, *numbers)
    assert len(set(names)) == len(names)
    assert receiver.names(receiver.connects(), Sent(65_535, dup=True)) == names[-1:]


@given(st.lists(st.integers(1, 4), max_size=30), st.lists(st.booleans(), min_size=30, max_size=30))
def test_no_two_messages_get_one_name(numbers: list[int], breaks: list[bool]) -> None:
    receiver = Receiver()
    eras = receiver.connects()
    seen: set[str] = set()
    for number, is_cut in zip(numbers, breaks, strict=False):
        (name,) = receiver.names(eras, Sent(number))
        assert name is not None
        assert name not in seen
        seen.add(name)
        if is_cut:
            eras = receiver.connects()
