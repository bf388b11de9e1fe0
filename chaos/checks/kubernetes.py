"""Check the payments and the responses of one operation on Kubernetes.

The `about` of a submission and of a payment is the order.
"""

from collections import Counter
from collections.abc import Container, Iterator

from molecule.chaos.checks.result import Violation
from molecule.chaos.history.queries import History
from molecule.chaos.history.records import EffectSeen, Ending
from molecule.model.runtime.execution_states import ExecutionState


def payment_violations(history: History) -> Iterator[Violation]:
    """Require one payment for each accepted order, and at most one for any other."""
    payments = Counter(each.about for each in history.each(EffectSeen))
    for order, count in payments.items():
        if count > 1:
            yield Violation("I3", "`once` happened twice", f"{order}: {count} payments", (order,))
    accepted = {submit.about for submit, operation in history.submissions if operation.is_ok}
    for order in sorted(accepted - payments.keys()):
        yield Violation("I1", "an accepted order was not paid", order, (order,))
    states = {each.execution: each.state for each in history.each(Ending)}
    for execution, state in states.items():
        if state is not ExecutionState.COMPLETED:
            yield Violation("I1", "an order did not complete", f"{execution} is {state}")


def failed_requests(history: History, excused: Container[str] = ()) -> Iterator[Violation]:
    """Report each request that got no successful response, unless its process is excused."""
    for submit, operation in history.submissions:
        if not operation.is_ok and submit.process not in excused:
            detail = f"{submit.about} to {submit.process}: {operation.answered.code}"
            yield Violation("I8", "a request failed", detail, lines=tuple(operation.lines))
