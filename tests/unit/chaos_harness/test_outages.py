"""How long nobody took work: silence is told to its end, and to nobody twice."""

from molecule.chaos.checks.outages import isolated_faults, outages_ms
from molecule.chaos.history import records as r
from molecule.chaos.history.queries import History
from molecule.chaos.history.record_base import Record
from molecule.chaos.history.records import Outcome
from tests.unit.chaos_harness.valid_histories import good

HEADER = good(3).header


def at(kind: type[Record], at_ms: int, **fields: object) -> Record:
    return kind(at_us=at_ms * 1000, wall_ms=0, **fields)


def a_fault(number: int, began_ms: int, ended_ms: int) -> list[Record]:
    begin = at(r.FaultBegan, began_ms, fault=number, fault_kind="kill", nodes=("n1",))
    return [begin, at(r.FaultEnded, ended_ms, fault=number)]


def accepted(*instants_ms: int) -> list[Record]:
    found = []
    for number, at_ms in enumerate(instants_ms):
        ask = r.Submit(process="rows", idempotency_key=f"k{number}", digest="x")
        found += [
            at(r.Invoked, at_ms - 1, operation=number, client="c", ask=ask),
            at(r.Answered, at_ms, operation=number, outcome=Outcome.OK, execution=f"e{number}"),
        ]
    return found


def history(*records: list[Record]) -> History:
    return History(HEADER, (HEADER, *(one for some in records for one in some)))


def test_an_outage_that_outlasts_its_fault_is_measured_to_its_end() -> None:
    run = history(accepted(900, 2_100, 12_000, 12_100), a_fault(1, 1_000, 2_000))

    assert outages_ms(run) == {1: 9_900}


def test_silence_ends_for_a_fault_where_the_next_one_begins() -> None:
    faults = (*a_fault(1, 1_000, 2_000), *a_fault(2, 4_000, 5_000))
    run = history(accepted(900, 2_100, 12_000), list(faults))

    assert outages_ms(run) == {1: 1_900, 2: 9_900}


def test_an_outage_ends_when_clients_stop_sending() -> None:
    assert outages_ms(history(accepted(900, 2_100), a_fault(1, 1_000, 2_000))) == {1: 2_900}


def test_faults_that_were_there_at_the_same_time_are_not_alone() -> None:
    faults = (*a_fault(1, 10, 30), *a_fault(2, 20, 40), *a_fault(3, 50, 60))

    assert isolated_faults(history(list(faults))) == {3}
