"""Measure how long clients could not submit work around each fault.

Invariant: an outage that starts during a fault, or shortly after it, counts in full. Only the part
after the next fault starts is attributed to that next fault.
"""

from bisect import bisect_left, bisect_right
from itertools import pairwise

from chaos.history import History

_AFTERMATH_MS = 3_000
"""An outage that starts within this time after a fault ends is attributed to that fault."""


def accepted_ms(history: History) -> list[int]:
    """Return the sorted times at which submissions were acknowledged, since the run start."""
    return sorted(
        operation.answered.at_us // 1000 for _, operation in history.submissions if operation.is_ok
    )


def outages_ms(history: History) -> dict[int, int]:
    """Return the longest outage attributable to each finished fault, by fault number."""
    accepted = accepted_ms(history)
    begins = sorted(fault.began.at_us // 1000 for fault in history.faults)
    return {
        fault.began.fault: _longest_gap(
            accepted,
            first_ms=fault.began.at_us // 1000,
            last_ms=fault.ended.at_us // 1000 + _AFTERMATH_MS,
            begins=begins,
        )
        for fault in history.faults
        if fault.ended is not None
    }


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


def _longest_gap(accepted: list[int], *, first_ms: int, last_ms: int, begins: list[int]) -> int:
    later = bisect_right(begins, first_ms)
    next_ms = begins[later] if later < len(begins) else None
    if next_ms is not None:
        last_ms = min(last_ms, next_ms)
    first = max(0, bisect_left(accepted, first_ms) - 1)
    past_window = bisect_right(accepted, last_ms)
    # An outage at the end of the window lasts until the next acknowledgement or the next fault.
    next_accepted_ms = accepted[past_window] if past_window < len(accepted) else last_ms
    end_ms = next_accepted_ms if next_ms is None else min(next_accepted_ms, next_ms)
    gaps = (after - before for before, after in pairwise([*accepted[first:past_window], end_ms]))
    return max(gaps, default=0)
