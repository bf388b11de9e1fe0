"""I7: each control-plane register is linearizable.

`chaos/linearizability.py` performs the search. Key table rows, active versions and trigger switches
are all modelled as named registers.

Invariant: a rejected operation had no effect, and an unknown one may have had an effect.
"""

import json
from collections import defaultdict
from functools import lru_cache

from pydantic import JsonValue

from chaos.linearizability import NEVER, Call, SearchOutcome, SearchResult, check_register
from molecule.chaos.checks.result import Violation, sorted_lines
from molecule.chaos.history.queries import History, Operation
from molecule.chaos.history.records import Read, Swap, Write

RegisterCalls = list[tuple[Operation, Call]]


def violations(history: History) -> tuple[Violation, ...]:
    """Return all violations of I7."""
    results: list[Violation] = []
    for name, called, finding in _check_registers(history):
        if finding.outcome is not SearchOutcome.NOT_LINEARIZABLE:
            continue
        stuck = [called[index][0] for index in finding.stuck] or [one for one, _ in called]
        results.append(
            Violation(
                "I7",
                f"a register is {finding.outcome}",
                f"{name}: {len(called)} operations; the longest valid linearization ends "
                "before operation "
                f"{', '.join(str(one.invoked.operation) for one in stuck[:5])}",
                (name,),
                sorted_lines(line for one in stuck for line in one.lines),
            )
        )
    return tuple(results)


def undecided(history: History) -> tuple[str, ...]:
    """Return the registers for which the search gave up due to too many unknown outcomes."""
    return tuple(
        name
        for name, _, finding in _check_registers(history)
        if finding.outcome is SearchOutcome.UNDECIDED
    )


def unread(history: History) -> tuple[str, ...]:
    """Return the registers not read after their last change, whose loss would go unseen."""
    changed: dict[str, int] = {}
    read: dict[str, int] = {}
    for operation in history.operations:
        match operation.ask:
            case Read(register_name=name) if operation.is_ok:
                read[name] = max(read.get(name, 0), operation.invoked.at_us)
            case Write(register_name=name) | Swap(register_name=name) if operation.is_ok:
                if operation.answered.matched is not False:
                    changed[name] = max(changed.get(name, 0), operation.answered.at_us)
            case _:
                pass
    return tuple(name for name, at_us in changed.items() if read.get(name, -1) < at_us)


@lru_cache(maxsize=1)
def _check_registers(history: History) -> tuple[tuple[str, RegisterCalls, SearchResult], ...]:
    """Check each register. The result is cached because a search takes seconds."""
    registers: dict[str, RegisterCalls] = defaultdict(list)
    for operation in history.operations:
        call = to_call(operation)
        if call is not None and isinstance(operation.ask, Read | Write | Swap):
            registers[operation.ask.register_name].append((operation, call))
    return tuple(
        (name, called, check_register([call for _, call in called]))
        for name, called in registers.items()
    )


def to_call(operation: Operation) -> Call | None:
    """Convert an operation for the search; None if it observed and changed nothing."""
    if not operation.may_have_happened:
        return None
    began = operation.invoked.at_us
    ended = operation.answered.at_us if operation.is_ok else NEVER
    match operation.ask:
        case Read():
            if not operation.is_ok:
                return None
            return Call("read", began, ended, _canonical_json(operation.answered.value))
        case Write(value=value):
            return Call("write", began, ended, _canonical_json(value))
        case Swap(value=value, expected=expected):
            matched = operation.answered.matched if operation.is_ok else None
            return Call(
                "swap", began, ended, _canonical_json(value), _canonical_json(expected), matched
            )
        case _:
            return None


def _canonical_json(value: JsonValue) -> str | None:
    return None if value is None else json.dumps(value, sort_keys=True)
