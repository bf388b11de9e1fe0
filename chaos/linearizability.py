"""Check a register for linearizability with the Wing and Gong search.

Each operation takes effect between its request and its response. Visited states are memoized, as
Lowe proposes. An operation with an unknown outcome may take effect at any time after its request,
or never. The caller decides what a register represents.

Invariant: a search that exceeds its step limit reports `UNDECIDED` and never guesses.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final, Literal

STEPS_MAX: Final = 2_000_000
"""The step limit per register, which takes a few seconds. A valid history of 1,000 operations, 10%
of them unknown, needs up to 100,000 steps.
"""

NEVER: Final = float("inf")


class SearchOutcome(StrEnum):
    """The outcome of the search."""

    LINEARIZABLE = "linearizable"
    NOT_LINEARIZABLE = "not linearizable"
    UNDECIDED = "undecided"


@dataclass(frozen=True, slots=True)
class Call:
    """One register operation. Values are canonical strings, and None means no value.

    `ended` is NEVER if the outcome is unknown. A read returned `value`, and a write sets it. A swap
    sets it if the register holds `expected`, and `matched` says whether it did.
    """

    action: Literal["read", "write", "swap"]
    began: int
    ended: float
    value: str | None
    expected: str | None = None
    matched: bool | None = None

    def after(self, current: str | None) -> tuple[bool, str | None]:
        """Return whether the response is consistent with `current`, and the next value."""
        match self.action:
            case "read":
                return current == self.value, current
            case "write":
                return True, self.value
            case "swap":
                has = current == self.expected
                fits = self.matched is None or self.matched is has
                return fits, self.value if has else current


@dataclass(frozen=True, slots=True)
class SearchResult:
    """The outcome of the search, and the calls at which the longest linearization ends.

    None of the `stuck` calls can come next. They are set only if the register is not linearizable.
    """

    outcome: SearchOutcome
    stuck: tuple[int, ...] = ()


def check_register(calls: Sequence[Call], *, steps_max: int = STEPS_MAX) -> SearchResult:
    """Search for a linearization of all calls on one register, which starts empty."""
    order = sorted(range(len(calls)), key=lambda index: calls[index].began)
    needed = sum(1 << index for index in order if calls[index].ended != NEVER)
    seen: dict[tuple[int, str | None], list[int]] = {}
    best = -1
    stuck: tuple[int, ...] = ()
    # Each frame holds the set of linearized calls, the value, the last call and the untried
    # candidates.
    stack: list[tuple[int, str | None, Call | None, Iterator[int]]] = [
        (0, None, None, iter(_candidates(calls, order, done=0)))
    ]
    steps = 0
    while stack:
        done, current, last, candidates = stack[-1]
        if done & needed == needed:
            return SearchResult(SearchOutcome.LINEARIZABLE)
        index = next(candidates, None)
        if index is None:
            stack.pop()
            continue
        steps += 1
        if steps > steps_max:
            return SearchResult(SearchOutcome.UNDECIDED)
        call = calls[index]
        fits, value = call.after(current)
        if not fits or _is_redundant(call, current, last=last):
            continue
        now = done | 1 << index
        if _was_visited(seen, (now & needed, value), now & ~needed):
            continue
        following = _candidates(calls, order, done=now)
        reached = (now & needed).bit_count()
        if reached > best:
            best, stuck = reached, tuple(following)
        stack.append((now, value, call, iter(following)))
    return SearchResult(SearchOutcome.NOT_LINEARIZABLE, stuck)


def _is_redundant(call: Call, current: str | None, *, last: Call | None) -> bool:
    """Return whether an unknown call is equivalent to omitting it or the one before it.

    That is the case if it changes nothing, or overwrites an unknown write that no read observed.
    """
    if call.ended != NEVER:
        return False
    overwrites = last is not None and last.ended == NEVER and call.action == "write"
    return overwrites or call.after(current)[1] == current


def _was_visited(
    seen: dict[tuple[int, str | None], list[int]], reached: tuple[int, str | None], used: int
) -> bool:
    """Return whether this state was visited using a subset of these unknown calls.

    If not, remember the state. A visit that used fewer unknown calls has every option that this one
    has.
    """
    before = seen.setdefault(reached, [])
    if any(earlier & ~used == 0 for earlier in before):
        return True
    before.append(used)
    return False


def _candidates(calls: Sequence[Call], order: Sequence[int], *, done: int) -> list[int]:
    """Return the calls that can come next: those that began before any pending call ended.

    They are sorted by end time, so unknown calls are tried last, only when a response requires
    them.
    """
    eligible: list[int] = []
    ends = NEVER
    for index in order:
        if done >> index & 1:
            continue
        call = calls[index]
        if call.began > ends:
            break
        eligible.append(index)
        ends = min(ends, call.ended)
    return sorted(eligible, key=lambda index: calls[index].ended)
