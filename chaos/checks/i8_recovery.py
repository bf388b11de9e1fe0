"""I8: no outage exceeds its goal by more than the run allows.

`molecule.chaos.checks.recovery` checks that the cluster recovers at all.
"""

from collections.abc import Iterator

from chaos import recovery_goals
from chaos.checks import i8_false_node_loss
from molecule.chaos.checks.outages import isolated_faults, outages_ms
from molecule.chaos.checks.result import Violation
from molecule.chaos.history.queries import History, InjectedFault


def violations(history: History) -> tuple[Violation, ...]:
    """Return the violations of I8 that depend on the harness's timing limits."""
    return (*_check_outages(history), *i8_false_node_loss.violations(history))


def missed_goals(history: History, times: int) -> Iterator[tuple[InjectedFault, str]]:
    """Yield each isolated fault whose outage exceeded `times` its goal, with a message."""
    outages, isolated = outages_ms(history), isolated_faults(history)
    for fault in history.faults:
        if not fault.is_confirmed or fault.ended is None or fault.began.fault not in isolated:
            continue
        aim = fault.aim
        goal = recovery_goals.outage_goal(fault.began.fault_kind, aim)
        outage_ms = outages[fault.began.fault]
        if goal is not None and outage_ms > times * goal.longest_ms:
            what = f"fault {fault.began.fault} ({fault.began.fault_kind} of {aim})"
            yield (
                fault,
                f"{what}: {outage_ms} ms; the limit is {times} times {goal.longest_ms} ms",
            )


def _check_outages(history: History) -> Iterator[Violation]:
    times = history.header.bounds.goals_times
    if times is not None:
        for fault, message in missed_goals(history, times):
            ids, lines = (str(fault.began.fault),), (fault.began.line,)
            yield Violation("I8", "an outage lasted too long", message, ids, lines)
