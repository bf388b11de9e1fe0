"""Generate complete histories without violations or coverage gaps, one per seed."""

import random
from collections import Counter
from functools import cache

from molecule.chaos.history import records as r
from molecule.chaos.history.external_records import Due, Held, Publish
from molecule.chaos.history.header import Bounds, Demands, Header
from molecule.chaos.history.queries import History
from molecule.chaos.history.record_base import Record
from molecule.chaos.history.records import Outcome, Phase
from molecule.model.runtime.execution_states import ExecutionState
from tests.unit.chaos_harness import run_builder
from tests.unit.chaos_harness.run_builder import NODES, ExecutionTrace, RunBuilder

DEMANDS = Demands(
    submissions=10,
    completed=10,
    effects=10,
    faults=3,
    unknown_answers=1,
    moved_executions=1,
    late_words=1,
    register_reads=2,
    register_writes=2,
    ordered_executions=2,
    firings=3,
    messages=4,
    held=4,
)
CALM_US = 2_000_000
FINAL_US = 3_000_000
_DAY_MS = 86_400_000


@cache
def good(seed: int, *, size: int = 12) -> History:
    """Return a valid history; the same seed gives the same history."""
    story = RunBuilder(random.Random(seed))
    header = Header(
        at_us=0,
        wall_ms=1_700_000_000_000,
        seed=seed,
        commit="0" * 40,
        workload="all",
        nodes=NODES,
        processes=run_builder.PROCESSES,
        bounds=Bounds(
            late_effect_ms=run_builder.LATE_EFFECT_MS, recovery_ms_max=10_000, goals_times=2
        ),
        demands=DEMANDS,
    )
    measured(story, 1, "base")
    story.add(r.PhaseBegan, 2, phase=Phase.FAULTS)
    trace = [*executions(story, size), *faults(story)]
    run_builder.register(story, "tables/prod/stock/a", 10_000, operations=3 * size)
    run_builder.register(story, "tables/prod/stock/b", 10_000, operations=size)
    raft(story)
    story.add(r.PhaseBegan, CALM_US, phase=Phase.CALM)
    trace.append(accepted_at_once(story, "rows", CALM_US + 1_000))
    run_builder.shown(story, trace[-1])
    final(story, trace)
    return assemble(header, story.records)


def assemble(header: Header, records: list[Record]) -> History:
    """Sort the records by time, and add the header and the closing record."""
    ordered = sorted(records, key=lambda record: record.at_us)
    closed = r.Closed(at_us=9_999_999, wall_ms=0, records=len(ordered) + 1)
    return History.from_records([header, *ordered, closed])


def executions(story: RunBuilder, size: int) -> list[ExecutionTrace]:
    """Add executions of all kinds, with and without a concurrency key."""
    found: list[ExecutionTrace] = []
    for number in range(size):
        at_us = 5_000 + number * 20_000
        trace = run_builder.submitted(story, story.rng.choice(("orders", "rows")), at_us)
        if trace is None:
            continue
        start_us = trace.accepted_us + story.duration_us()
        if story.chance(0.2):
            run_builder.cancelled(story, trace, start_us)
        else:
            if story.chance(0.2):
                trace.state = ExecutionState.FAILED
            run_builder.run_through(story, trace, start_us)
        run_builder.shown(story, trace)
        found.append(trace)
        if trace.state is ExecutionState.FAILED and story.chance(0.5):
            found.append(run_builder.retried(story, trace, trace.ended_us + story.duration_us()))
    # Every seed needs one execution that moves and one request without a response.
    found.append(accepted_at_once(story, "orders", 500_000, is_lost_first=True))
    given_up = r.Submit(process="orders", idempotency_key="given up", digest="x")
    story.ask(given_up, 510_000, 515_000, outcome=Outcome.UNKNOWN)
    lanes = [*lane(story, "customer 1", 6), *lane(story, "customer 2", 4)]
    return [*found, *lanes, *messages(story, 5), *firings(story)]


def accepted_at_once(
    story: RunBuilder, process: str, at_us: int, *, is_lost_first: bool = False
) -> ExecutionTrace:
    """Add an execution that is acknowledged on its first request and completes."""
    trace = run_builder.submitted(story, process, at_us, unknown=0.0)
    assert trace is not None
    run_builder.run_through(story, trace, trace.accepted_us, moves=0.0, is_lost_first=is_lost_first)
    return trace


def lane(story: RunBuilder, order_key: str, count: int) -> list[ExecutionTrace]:
    """Add executions of one key that are submitted concurrently and run serially."""
    found: list[ExecutionTrace] = []
    for number in range(count):
        at_us = 20_000 + number * story.duration_us(200, 3_000)
        trace = run_builder.submitted(story, "queue", at_us, order_key=order_key)
        if trace is not None:
            found.append(trace)
    found.sort(key=lambda trace: trace.accepted_us)
    free_us = 0
    for trace in found:
        start_us = max(trace.accepted_us, free_us)
        if story.chance(0.2):
            free_us = run_builder.cancelled(story, trace, start_us, may_be_late=False)
        else:
            free_us = run_builder.run_through(story, trace, start_us)
    return found


def messages(story: RunBuilder, count: int) -> list[ExecutionTrace]:
    """Publish messages of one key in order, repeating some of them."""
    found: list[ExecutionTrace] = []
    free_us, at_us = 0, 30_000
    for _ in range(count):
        ask = Publish(process="relay", idempotency_key=story.name("message"), order_key="gate")
        if story.chance(0.3):  # the response was lost
            story.ask(ask, at_us, at_us + 300, outcome=Outcome.UNKNOWN)
            at_us += 400
        story.ask(ask, at_us, at_us + 300, outcome=Outcome.OK)
        trace = ExecutionTrace(
            story.name("e"), "relay", ask.idempotency_key, at_us + 500, order_key="gate"
        )
        trace.row("accepted", trace.accepted_us)
        free_us = run_builder.run_through(story, trace, max(trace.accepted_us, free_us))
        at_us += story.duration_us(700, 3_000)
        found.append(trace)
    return found


def firings(story: RunBuilder) -> list[ExecutionTrace]:
    """Add a schedule that fires at every due time, catching up after a pause."""
    times = [_DAY_MS * (1 + number) for number in range(4)]
    edge = {"nominal_at_ms": tuple(times[:-1]), "may_fire_at_ms": (times[-1], times[-1] + _DAY_MS)}
    story.add(Due, FINAL_US + 1, schedule="daily", **edge)
    found = []
    for number, at_ms in enumerate(times):
        accepted_us = 100_000 + max(number, 2) * 10_000
        trace = ExecutionTrace(story.name("e"), "daily", f"daily/{at_ms}", accepted_us)
        trace.schedule, trace.nominal_at_ms = "daily", at_ms
        trace.row("accepted", accepted_us)
        run_builder.run_through(story, trace, accepted_us)
        found.append(trace)
    return found


def faults(story: RunBuilder) -> list[ExecutionTrace]:
    """Add four confirmed faults, two of them overlapping, and submissions after them."""
    plan = (
        ("kill", ("n1",), 100_000, 160_000, True),
        ("isolate", ("n2",), 200_000, 300_000, True),
        ("freeze", ("n3",), 400_000, 520_000, False),
        ("slow_disk", ("n1",), 450_000, 560_000, False),
    )
    for number, (kind, nodes, began_us, ended_us, unseats) in enumerate(plan, start=1):
        story.add(
            r.FaultBegan, began_us, fault=number, fault_kind=kind, nodes=nodes, unseats=unseats
        )
        evidence = {"packets_dropped": 12, "aim": "leader" if unseats else "busy follower"}
        story.add(r.FaultConfirmed, began_us + 500, fault=number, evidence=evidence)
        story.add(r.FaultEnded, ended_us, fault=number)
    return [accepted_at_once(story, "rows", at_us) for at_us in (165_000, 305_000, 565_000)]


def raft(story: RunBuilder) -> None:
    """Add elections and replication of three nodes, and wipe the third node's disk."""
    for at_us, node, number in ((3, "n1", 1), (110_000, "n2", 2), (210_000, "n3", 4)):
        story.add(r.Led, at_us, node=node, term=number, epoch=number)
        for voter in NODES:
            story.add(r.Voted, at_us, node=voter, term=number, candidate=node)
    for at_us in range(50_000, CALM_US, 50_000):
        index = run_builder.log_index(at_us)
        for node in NODES:
            story.add(r.Promised, at_us, node=node, index=index)
            story.add(r.Applied, at_us, node=node, index=index, digest=f"hash {index}")
    # A former leader acknowledges entries that no other node has, and truncates them later.
    index = run_builder.log_index(120_000)
    story.add(r.Promised, 120_000, node="n1", index=index + 500)
    story.add(r.Cut, 121_000, node="n1", index=index + 10)
    at_us = 150_001
    story.add(r.Restarted, at_us, node="n1", index=run_builder.log_index(at_us))
    story.add(r.Wiped, 300_001, node="n3")
    story.add(r.Restarted, 300_002, node="n3", index=0)
    story.add(r.Voted, 300_003, node="n3", term=4, candidate="n2")


def measured(story: RunBuilder, at_us: int, moment: str) -> None:
    """Add resource measurements with slight growth, and a replaced worker that uses far more."""
    for number, node in enumerate(NODES):
        more = story.rng.randint(0, 10)
        for life, memory_bytes in (("node 7", 100_000_000), (f"worker {moment}", 1_000 * at_us)):
            story.add(
                r.Measured,
                at_us,
                node=node,
                life=life,
                moment=moment,
                memory_bytes=memory_bytes + more * 1_000_000,
                descriptors=80 + number + more,
                tasks=20 + more,
            )
        disk_bytes = 5_000_000 + more * 100_000
        story.add(r.Stored, at_us, node=node, moment=moment, disk_bytes=disk_bytes)


def final(story: RunBuilder, trace: list[ExecutionTrace]) -> None:
    """Add the final reads."""
    at_us = FINAL_US
    story.add(r.PhaseBegan, at_us, phase=Phase.FINAL)
    counts = Counter(one.state for one in trace)
    for node in NODES:
        story.add(r.Probed, at_us + 10, node=node, answered=True, backlog=0)
        for one in trace:
            ending(story, one, node)
        story.add(
            r.Books,
            at_us + 20,
            node=node,
            accepted=len(trace),
            completed=counts[ExecutionState.COMPLETED],
            failed=counts[ExecutionState.FAILED],
            cancelled=counts[ExecutionState.CANCELLED],
            active=0,
            parked=0,
        )
    for one in trace:
        rows = tuple(sorted(one.rows, key=lambda row: row.index))
        for node in NODES[:2]:
            story.add(r.Timeline, at_us + 30, node=node, execution=one.execution, rows=rows)
    for one in trace:
        if one.process == "relay":
            story.add(Held, at_us + 35, place="broker/told", idempotency_key=one.key)
    measured(story, at_us + 40, "end")
    story.add(r.Searched, at_us + 50, artefact="log of n1")


def ending(story: RunBuilder, trace: ExecutionTrace, node: str) -> None:
    """Add one node's report of the final state of an execution."""
    story.add(
        r.Ending,
        FINAL_US + 15,
        node=node,
        execution=trace.execution,
        process=trace.process,
        state=trace.state,
        reason="" if trace.state is ExecutionState.COMPLETED else trace.state.lower(),
        idempotency_key=trace.key,
        order_key=trace.order_key,
        origin=trace.origin,
        schedule=trace.schedule,
        nominal_at_ms=trace.nominal_at_ms,
    )
