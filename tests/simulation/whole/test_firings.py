"""How far ahead of all clocks a schedule may fire: what one clock gained while it was alone."""

from tests.simulation.whole.firings import Lead

DRIFT = 0.05


def _entries(lead: Lead, from_ms: int, until_ms: int) -> None:
    for at_ms in range(from_ms, until_ms, 100):
        lead.entry(at_ms, is_claim=False)


def test_the_bound_on_clock_lead_does_not_grow_while_the_leader_hears_its_peers() -> None:
    lead = Lead(DRIFT)
    _entries(lead, 0, 3_000)
    before_ms = lead.most_ms

    _entries(lead, 3_000, 600_000)

    assert lead.most_ms == before_ms


def test_time_without_a_leader_counts_with_the_drift_of_one_clock() -> None:
    lead = Lead(DRIFT)
    _entries(lead, 0, 10_000)
    before_ms = lead.most_ms

    lead.entry(30_000, is_claim=True)

    assert 1_000 <= lead.most_ms - before_ms < 1_010


def test_the_bound_on_clock_lead_shrinks_again_when_peers_are_heard() -> None:
    lead = Lead(DRIFT)
    _entries(lead, 0, 10_000)
    before_ms = lead.most_ms
    lead.entry(30_000, is_claim=True)

    _entries(lead, 30_000, 40_000)

    assert lead.most_ms == before_ms
