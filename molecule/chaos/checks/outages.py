"""Measure how long clients could not submit work around each fault.

Invariant: an outage that starts during a fault, or shortly after it, is attributed to that fault
even if it lasts longer. If the next fault starts during the outage, the rest of the outage is
attributed to the next fault.
"""

from bisect import bisect_left, bisect_right
from itertools import pairwise
from typing import Final

from molecule.chaos.history.queries import History, InjectedFault

_AFTERMATH_MS: Final = {"harness": 3_000, "command": 5_000}
"""An outage that starts within this time after a fault ends is attributed to that fault."""


def outages_ms(history: History) -> dict[int, int]:
    """Return the longest outage attributable to each fault, by fault number."""
    return {fault.began.fault: _outage_ms(history, fault) for fault in history.faults}


def isolated_faults(history: History) -> set[int]:
    """Return the numbers of the faults that overlapped with no other fault."""
    spans = {
        fault.began.fault: (
            fault.began.at_us,
            float("inf") if fault.ended is None else fault.ended.at_us,
        )
        for fault in history.faults
    }
    return {
        number
        for number, (began, ended) in spans.items()
        if not any(
            began <= last and first <= ended
            for other, (first, last) in spans.items()
            if other != number
        )
    }


def _outage_ms(history: History, fault: InjectedFault) -> int:
    accepted, began_ms = history.accepted_ms, fault.began.at_us // 1000
    ended_ms = (fault.ended or history.records[-1]).at_us // 1000
    window_end_ms = ended_ms + _AFTERMATH_MS[history.header.writer]
    limits = [ms for one in history.faults if (ms := one.began.at_us // 1000) > began_ms]
    if not history.header.is_from_harness:
        # These clients submit until the final phase, so an outage can last until then.
        limits.append(max(began_ms, history.load_ended_ms))
    elif not accepted or accepted[-1] <= min([window_end_ms, *limits]):
        # The harness stops its clients earlier, and time without requests is not an outage.
        limits.append(window_end_ms)
    first = max(0, bisect_left(accepted, began_ms) - 1)
    past_window = bisect_right(accepted, min([window_end_ms, *limits]))
    # An outage at the end of the window lasts until the next acknowledgement or the first limit.
    end_ms = min([*accepted[past_window : past_window + 1], *limits])
    gaps = (after - before for before, after in pairwise([*accepted[first:past_window], end_ms]))
    return max(gaps, default=0)
