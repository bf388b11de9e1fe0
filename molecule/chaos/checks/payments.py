"""Count the payments that the recording target received against those that the clients ordered.

Each submission of the built-in process orders two payments. Its invoice is paid `once_per` invoice,
however many submissions name it. Its fee is a plain `once` effect, paid for each idempotency key.

Invariant: a payment is counted from the target's own records, never from an execution's state.
"""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from molecule.chaos.checks.result import CoverageGap, Violation, sorted_lines
from molecule.chaos.history.external_records import EffectQueried
from molecule.chaos.history.queries import History, Operation
from molecule.chaos.history.records import EffectSeen, NotFound
from molecule.model.runtime.execution_states import ExecutionState

PAYMENT: Final = "payment"
FEE: Final = "fee"
GUARANTEES: Final = {PAYMENT: "once_per", FEE: "once"}
"""The guarantee that protects each step of the built-in process."""
_RECEIVED_MIN: Final = 10

Lines = dict[str, set[int]]
"""The history lines that concern each invoice, or each idempotency key."""


@dataclass(frozen=True, slots=True)
class PaymentCount:
    """The result for one step."""

    step: str
    expected: int
    """The number of payments that acknowledged submissions ordered."""
    received: int
    verified: int
    """The number of payments that a `verify` step asked about."""
    lost: Lines
    """Payments that never arrived, although their execution completed or vanished."""
    doubled: Lines
    unrequested: Lines
    """Payments that arrived although every submission that named them was rejected."""
    unsettled: Lines
    """Payments that have not arrived, and whose executions failed or did not finish."""


def count_payments(history: History) -> tuple[PaymentCount, ...]:
    """Return the result for each step, or nothing if the run had no recording target."""
    return tuple(_count(history, step) for step in GUARANTEES) if history.header.target else ()


def violations(history: History) -> Iterator[Violation]:
    """Yield each payment that was lost, doubled or never ordered."""
    for count in count_payments(history):
        for rule, payments in (
            ("was doubled", count.doubled),
            ("is lost", count.lost),
            ("was never ordered", count.unrequested),
        ):
            for about, lines in payments.items():
                yield Violation(
                    GUARANTEES[count.step],
                    f"a {count.step} {rule}",
                    about,
                    (about,),
                    sorted_lines(lines),
                )


def coverage_gaps(history: History) -> Iterator[CoverageGap]:
    """Yield the reasons why the payments of a finished run prove nothing."""
    for count in count_payments(history) if history.is_complete else ():
        if count.received < _RECEIVED_MIN:
            yield CoverageGap(
                f"only {count.received} {count.step}s reached the recording target at "
                f"{history.header.target}; at least {_RECEIVED_MIN} are required"
            )
        if count.unsettled:
            yield CoverageGap(
                f"{len(count.unsettled)} {count.step}s have not arrived, because their executions "
                "failed or did not finish",
                lines=sorted_lines(set[int]().union(*count.unsettled.values())),
            )


def _count(history: History, step: str) -> PaymentCount:
    orders: dict[str, list[Operation]] = defaultdict(list)
    for submit, operation in history.submissions:
        if operation.may_have_happened:
            orders[submit.about if step == PAYMENT else submit.idempotency_key].append(operation)
    arrivals: Lines = defaultdict(set)
    for effect in history.each(EffectSeen):
        if effect.step == step:
            arrivals[effect.about].add(effect.line)
    named = {
        submit.about if step == PAYMENT else submit.idempotency_key
        for submit, _ in history.submissions
    }
    # Executions that an interrupted run left behind pay the target of the next run.
    arrivals = {about: lines for about, lines in arrivals.items() if about in named}
    acknowledged = {
        about: accepted
        for about, operations in orders.items()
        if (accepted := [operation for operation in operations if operation.is_ok])
    }
    settled = {record.execution for record in history.each(NotFound)} | {
        execution
        for execution, endings in history.endings.items()
        if any(ending.state is ExecutionState.COMPLETED for ending in endings)
    }
    lost: Lines = {}
    unsettled: Lines = {}
    for about, operations in acknowledged.items():
        if about not in arrivals:
            is_lost = any(operation.answered.execution in settled for operation in operations)
            (lost if is_lost else unsettled)[about] = {one.answered.line for one in operations}
    return PaymentCount(
        step,
        expected=len(acknowledged),
        received=sum(map(len, arrivals.values())),
        verified=len(
            {one.about for one in history.each(EffectQueried) if one.step == step} & named
        ),
        lost=lost,
        doubled={about: lines for about, lines in arrivals.items() if len(lines) > 1},
        unrequested={about: lines for about, lines in arrivals.items() if about not in orders},
        unsettled=unsettled,
    )
