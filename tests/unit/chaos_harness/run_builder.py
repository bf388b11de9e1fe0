"""Generate the records of single executions and registers in a correct run.

The seed decides which permitted events occur: lost responses, owners that die, stale commands from
former owners, and repeated requests.

Invariant: the generated records violate no guarantee, whatever the seed.
"""

import random
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from molecule.chaos.history import records as r
from molecule.chaos.history.header import DeclaredProcess, DeclaredStep
from molecule.chaos.history.record_base import Record
from molecule.chaos.history.records import Outcome
from molecule.model.effect import Effect
from molecule.model.runtime.execution_states import ExecutionState

NODES = ("n1", "n2", "n3")
LATE_EFFECT_MS = 50
BEGAN_WALL_MS = 1_700_000_000_000
PROCESSES = {
    "orders": DeclaredProcess(
        steps=(
            DeclaredStep(step="note", effect=Effect.IDEMPOTENT),
            DeclaredStep(step="pay", effect=Effect.ONCE),
        ),
        may_fail=True,
    ),
    "rows": DeclaredProcess(
        steps=(DeclaredStep(step="put", effect=Effect.IDEMPOTENT, takes_key=True),),
        may_fail=True,
        gives_back=True,
    ),
    "queue": DeclaredProcess(steps=(DeclaredStep(step="tell", effect=Effect.ONCE),), ordered=True),
    "relay": DeclaredProcess(ordered=True, holds=("broker/told",)),
    "daily": DeclaredProcess(steps=(DeclaredStep(step="ring", effect=Effect.ONCE),)),
}
_PAUSE_US = 400
_LOSSES = (("pending",), ("waiting", "pending"), ("in_doubt", "resolved", "pending"))
"""The timeline rows that can appear between two assignments."""


def log_index(at_us: int) -> int:
    """Derive a log index from the time, so that close events share one entry."""
    return 1 + at_us // 100


@dataclass
class RunBuilder:
    """Collects the records of one generated run."""

    rng: random.Random
    records: list[Record] = field(default_factory=list)
    operations: int = 0
    tokens: int = 0
    names: int = 0

    def add(self, kind: type[Record], at_us: int, **fields: Any) -> None:
        """Add a record. Records are sorted by time at the end."""
        self.records.append(kind(at_us=at_us, wall_ms=BEGAN_WALL_MS + at_us // 1000, **fields))

    def duration_us(self, low_us: int = 100, high_us: int = 900) -> int:
        """Return a random duration in microseconds."""
        return self.rng.randint(low_us, high_us)

    def chance(self, share: float) -> bool:
        """Return True with the given probability."""
        return self.rng.random() < share

    def name(self, of: str) -> str:
        """Return a unique name with the given prefix."""
        self.names += 1
        return f"{of}{self.names}"

    def ask(self, ask: Any, began_us: int, ended_us: int, **answer: Any) -> None:
        """Add a request and its response."""
        self.operations += 1
        number = self.operations
        self.add(r.Invoked, began_us, operation=number, client=f"c{number % 3}", ask=ask)
        self.add(r.Answered, ended_us, operation=number, **answer)


@dataclass
class ExecutionTrace:
    """The course of one execution, from which the final reads are generated."""

    execution: str
    process: str
    key: str
    accepted_us: int
    digest: str = ""
    ended_us: int = 0
    state: ExecutionState = ExecutionState.COMPLETED
    order_key: str = ""
    origin: str = ""
    about: str = ""
    schedule: str = ""
    nominal_at_ms: int | None = None
    rows: list[r.TimelineRow] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.origin = self.origin or self.execution
        self.about = self.about or f"document of {self.key}"

    def row(self, kind: str, at_us: int, **fields: Any) -> None:
        """Add a timeline row."""
        at_ms = BEGAN_WALL_MS + at_us // 1000
        self.rows.append(r.TimelineRow(index=log_index(at_us), at_ms=at_ms, kind=kind, **fields))


def submitted(
    builder: RunBuilder, process: str, at_us: int, *, order_key: str = "", unknown: float = 0.3
) -> ExecutionTrace | None:
    """Submit until acknowledged or abandoned; return None if it was never accepted."""
    key, digest = builder.name("key"), builder.name("body")
    ask = r.Submit(
        process=process,
        idempotency_key=key,
        digest=digest,
        order_key=order_key,
        about=f"document of {key}",
    )
    while builder.chance(0.15):  # definitely rejected
        ended_us = at_us + builder.duration_us()
        builder.ask(ask, at_us, ended_us, outcome=Outcome.REFUSED, code="no_leader")
        at_us = ended_us + builder.duration_us()
    is_unknown = builder.chance(unknown)
    if is_unknown and builder.chance(0.3):
        builder.ask(ask, at_us, at_us + 5_000, outcome=Outcome.UNKNOWN)
        return None
    accepted_us = at_us + builder.duration_us()
    trace = ExecutionTrace(
        builder.name("e"), process, key, accepted_us, digest, order_key=order_key
    )
    trace.row("accepted", accepted_us)
    if is_unknown:
        builder.ask(ask, at_us, at_us + 5_000, outcome=Outcome.UNKNOWN)
        at_us += 6_000
        if builder.chance(0.3):
            return trace  # the client gives up, but the execution runs
        accepted_us = at_us + builder.duration_us()
    answer = {"outcome": Outcome.OK, "execution": trace.execution}
    builder.ask(ask, at_us, accepted_us + builder.duration_us(), **answer)
    while builder.chance(0.2):
        at_us = accepted_us + builder.duration_us(1_000, 20_000)
        builder.ask(ask, at_us, at_us + builder.duration_us(), **answer)
    return trace


def run_through(
    builder: RunBuilder,
    trace: ExecutionTrace,
    at_us: int,
    *,
    moves: float = 0.3,
    is_lost_first: bool = False,
) -> int:
    """Run an execution to its end through one or more owners; return the end time."""
    attempt, done, owner = 0, 0, ""
    steps = PROCESSES[trace.process].steps
    while True:
        # With a placement hint, the log entry that accepts an execution may also assign it.
        at_us += 0 if attempt == 0 and builder.chance(0.3) else builder.duration_us()
        attempt += 1
        owner = builder.rng.choice([node for node in NODES if node != owner])
        builder.tokens += 1
        holder = {"node": owner, "token": builder.tokens, "attempt": attempt}
        trace.row("assigned", at_us, **holder)
        dies = (is_lost_first and attempt == 1) or builder.chance(moves)
        for step in steps[done:]:
            at_us += builder.duration_us()
            if dies and builder.chance(0.5):
                break
            if (
                attempt == 1
                or step.effect is not Effect.ONCE
                or not _is_known(builder, trace, step)
            ):
                _effect(builder, trace, at_us, step=step, node=owner)
            at_us += builder.duration_us()
            if dies and builder.chance(0.5):
                break  # between the effect and its checkpoint
            trace.row("step", at_us, **holder, facts={"step": step.step})
            trace.row("checkpoint", at_us, **holder)
            _worker_command(builder, trace, at_us, word="checkpoint", token=builder.tokens)
            done += 1
        if not dies:
            break
        at_us += builder.duration_us(2_000, 4_000)
        for kind in builder.rng.choice(_LOSSES):
            trace.row(kind, at_us, **holder, facts={"reason": "lost"})
            at_us += builder.duration_us()
        _stale_command(builder, trace, at_us + builder.duration_us(50, 900), holder=holder)
    at_us += builder.duration_us()
    trace.ended_us = at_us
    trace.row("ended", at_us, **holder, facts={"state": trace.state.value})
    _worker_command(builder, trace, at_us, word="completion", token=builder.tokens)
    return at_us


def cancelled(
    builder: RunBuilder, trace: ExecutionTrace, at_us: int, *, may_be_late: bool = True
) -> int:
    """Cancel a running execution. A request from its owner may arrive slightly later."""
    trace.state = ExecutionState.CANCELLED
    builder.tokens += 1
    holder = {"node": "n1", "token": builder.tokens, "attempt": 1}
    trace.row("assigned", at_us + 200, **holder)
    step = PROCESSES[trace.process].steps[0]
    if not may_be_late:
        _effect(builder, trace, at_us + 300, step=step, node="n1")
    at_us += 400 + builder.duration_us()
    trace.row("ended", at_us, **holder, facts={"state": "CANCELLED"})
    trace.ended_us = at_us
    _stale_command(builder, trace, at_us + 300, holder=holder)
    cancel = r.Cancel(execution=trace.execution)
    if builder.chance(0.3):
        builder.ask(cancel, at_us - 50, at_us + 4_000, outcome=Outcome.UNKNOWN)
    else:
        answer = {"outcome": Outcome.OK, "state": ExecutionState.CANCELLED}
        builder.ask(cancel, at_us - 50, at_us + 80, **answer)
    if may_be_late and builder.chance(0.5):
        late_us = at_us + 80 + builder.duration_us(0, LATE_EFFECT_MS * 1000 - 1)
        _effect(builder, trace, late_us, step=step, node="n1")
    return at_us


def shown(builder: RunBuilder, trace: ExecutionTrace) -> None:
    """Add client reads of the execution. A stale replica reports an earlier state."""
    for _ in range(builder.rng.randint(0, 2)):
        at_us = trace.accepted_us + builder.duration_us(1_000, 30_000)
        is_old = at_us < trace.ended_us or builder.chance(0.3)
        state = ExecutionState.ASSIGNED if is_old else trace.state
        show = r.Show(execution=trace.execution)
        builder.ask(show, at_us, at_us + builder.duration_us(), outcome=Outcome.OK, state=state)
    at_us = trace.ended_us + builder.duration_us(1_000, 30_000)
    again = r.Submit(process=trace.process, idempotency_key=trace.key, digest=trace.digest)
    gives_back = trace.process == "rows" and trace.state is ExecutionState.COMPLETED
    digest = trace.digest if gives_back else ""
    answer = {"execution": trace.execution, "state": trace.state, "digest": digest}
    builder.ask(again, at_us, at_us + builder.duration_us(), outcome=Outcome.OK, **answer)


def retried(builder: RunBuilder, trace: ExecutionTrace, at_us: int) -> ExecutionTrace:
    """Add an operator's retry: a new execution with the same origin and effect keys."""
    again = submitted(builder, trace.process, at_us, unknown=0.0)
    assert again is not None
    again.origin, again.about = trace.origin, trace.about
    run_through(builder, again, again.accepted_us)
    return again


def _is_known(builder: RunBuilder, trace: ExecutionTrace, step: DeclaredStep) -> bool:
    """Return whether the target has seen the effect, in which case `verify` reports it as done."""
    return any(
        isinstance(one, r.EffectSeen) and (one.origin, one.step) == (trace.origin, step.step)
        for one in builder.records
    )


def _effect(
    builder: RunBuilder, trace: ExecutionTrace, at_us: int, *, step: DeclaredStep, node: str
) -> None:
    key = f"{trace.origin}/{step.step}/d1"
    builder.add(
        r.EffectSeen,
        at_us,
        target="recorder",
        effect_key=key,
        origin=trace.origin,
        step=step.step,
        digest=f"bytes of {key}",
        about=trace.about,
        applied=not (step.takes_key and _is_known(builder, trace, step)),
        node=node,
    )


def _worker_command(
    builder: RunBuilder,
    trace: ExecutionTrace,
    at_us: int,
    *,
    word: str,
    token: int,
    accepted: bool = True,
) -> None:
    builder.add(
        r.Word,
        at_us,
        index=log_index(at_us),
        execution=trace.execution,
        word=word,
        token=token,
        accepted=accepted,
    )


def _stale_command(
    builder: RunBuilder, trace: ExecutionTrace, at_us: int, *, holder: dict[str, Any]
) -> None:
    """Add a stale command from a former owner, which is rejected."""
    facts = {"word": "checkpoint", "said_token": holder["token"], "reason": "stale_token"}
    trace.row("refused", at_us, **holder, facts=facts)
    _worker_command(builder, trace, at_us, word="checkpoint", token=holder["token"], accepted=False)


def register(builder: RunBuilder, name: str, at_us: int, *, operations: int) -> None:
    """Add linearizable register operations, some of them with unknown outcomes."""
    value: int | None = None
    for point_us, number in _instants(builder, at_us, operations):
        began_us, ended_us = (
            point_us - builder.duration_us(0, 1500),
            point_us + builder.duration_us(0, 1500),
        )
        is_unknown = builder.chance(0.2)
        happens = not is_unknown or builder.chance(0.5)
        if is_unknown and builder.chance(0.5):
            ended_us = max(began_us, point_us - 100)  # timed out before it took effect
        answer: dict[str, Any] = {"outcome": Outcome.UNKNOWN if is_unknown else Outcome.OK}
        ask: Any
        match builder.rng.choice(("read", "write", "swap", "refused")):
            case "read":
                ask = r.Read(register_name=name)
                answer["value"] = None if is_unknown else value
            case "write":
                new = None if builder.chance(0.1) else number
                ask = r.Write(register_name=name, value=new)
                value = new if happens else value
            case "swap":
                expected = value if builder.chance(0.6) else number + 1000
                ask = r.Swap(register_name=name, expected=expected, value=number)
                answer["matched"] = None if is_unknown else expected == value
                value = number if happens and expected == value else value
            case _:
                ask = r.Write(register_name=name, value=number)
                answer = {"outcome": Outcome.REFUSED, "code": "no_leader"}
        builder.ask(ask, began_us, ended_us, **answer)
    at_us += 2_000 * operations
    builder.ask(r.Read(register_name=name), at_us, at_us + 100, outcome=Outcome.OK, value=value)


def _instants(builder: RunBuilder, at_us: int, count: int) -> Iterator[tuple[int, int]]:
    for number in range(count):
        at_us += builder.duration_us(_PAUSE_US, 1_800)
        yield at_us, number
