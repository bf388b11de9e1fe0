"""Measure the CPU time that one voter spends to apply and persist an execution.

The real state machine, replica and SQLite store run in this process, without a cluster. Run it with
`python -m tests.bench.apply_cost`.
"""

import asyncio
import gc
import random
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from molecule.cluster.apply import StateMachine
from molecule.cluster.commands import VERSION
from molecule.config import Limits
from molecule.model.naming.execution_ids import UNIQUE_BITS, make_id
from molecule.model.naming.idempotency_keys import make_key
from molecule.node.replication.replica import Replica
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster import builders

_COMMANDS_PER_ENTRY: Final = 8
_EXECUTIONS_PER_FLUSH: Final = 400
_FLUSHES: Final = 10
_CASES: Final = {"map, run first": (0, True), "map": (0, False), "three HTTP calls": (3, False)}
_DOCUMENT: Final = wire.Payload(inline=b'{"order":"PO-000001","amount":125,"currency":"EUR"}')
_POSITION: Final = wire.Payload(inline=bytes(300))
_SENT: Final = [wire.SentTo(host="127.0.0.1", port=8080, requests=1, sent_bytes=50)]


class _Log:
    """Generates the entries of executions that start on the node that received them."""

    def __init__(self, calls: int, runs_first: bool) -> None:
        setup = builders.Replica()
        setup.deploy("pure", pure=True)
        self._runs_first = runs_first
        self.machine: StateMachine = setup.machine
        self._calls = calls
        self._random = random.Random(1)
        self._node = setup.state.nodes[next(iter(setup.state.nodes))]
        self._node.slots = _COMMANDS_PER_ENTRY
        self._template = setup.submission("template")
        self._token = setup.state.token_last
        self._now_ms = time.time_ns() // 1_000_000

    def entries(self, executions: int) -> Iterator[bytes]:
        """Yield the entries that accept, checkpoint and finish this many executions."""
        for _ in range(executions // _COMMANDS_PER_ENTRY):
            self._now_ms += 5
            batch = [self._execution() for _ in range(_COMMANDS_PER_ENTRY)]
            for commands in zip(*batch, strict=True):
                yield wire.Entry(at_ms=self._now_ms, commands=commands).SerializeToString()

    def _execution(self) -> list[wire.Command]:
        self._token += 1
        name = make_id(self._now_ms, self._random.getrandbits(UNIQUE_BITS))
        submission = wire.SubmitExecution(
            execution=name,
            idempotency_key=make_key(self._now_ms, self._random.randbytes(10)),
            body_digest=self._random.randbytes(32).hex(),
            environment=self._template.environment,
            process=self._template.process,
            input=_DOCUMENT,
            actor=wire.Actor(kind="token", name="bench"),
            hint=wire.PlacementHint(node=self._node.id, incarnation=self._node.incarnation),
        )
        if self._runs_first:
            submission.process, submission.version = "pure", "v1"
            completed = wire.SubmitCompleted(
                submission=submission,
                end=wire.EndAttempt(result=_DOCUMENT, steps=[self._step(1)]),
                environment_digest=self.machine.state.environments[submission.environment].digest,
                started_at_ms=self._now_ms,
            )
            return [wire.Command(version=VERSION, submit_completed=completed)]
        report: dict[str, Any] = {"execution": name, "token": self._token}
        report["sent_to"] = _SENT if self._calls else []
        checkpoints = [
            wire.RecordCheckpoint(
                **report, sequence=number, position=_POSITION, steps=[self._step(number)]
            )
            for number in range(1, self._calls + 1)
        ]
        steps = [] if self._calls else [self._step(1)]
        end = wire.EndAttempt(**report, state="COMPLETED", result=_DOCUMENT, steps=steps)
        return [
            wire.Command(version=VERSION, submit_execution=submission),
            *(wire.Command(version=VERSION, record_checkpoint=each) for each in checkpoints),
            wire.Command(version=VERSION, end_attempt=end),
        ]

    def _step(self, number: int) -> wire.StepRecord:
        return wire.StepRecord(
            step=f"step{number}",
            type="http.request" if self._calls else "map",
            started_at_ms=self._now_ms,
            duration_us=850,
            documents_in=1,
            documents_out=1,
        )


async def cpu_us_each(folder: Path, *, calls: int, runs_first: bool = False) -> tuple[float, float]:
    """Return the CPU microseconds per execution for applying and for flushing.

    Each execution makes `calls` checkpointed HTTP calls. The results are medians of the flush
    intervals.
    """
    log, limits = _Log(calls, runs_first), Limits(flush_interval_ms=1)
    store = await StateStore.create(folder / "state.db", limits=limits)
    replica = Replica(log.machine, store, limits)
    flushes = replica.flush_loop()
    flush = asyncio.ensure_future(anext(flushes))
    await asyncio.sleep(0)
    applying, flushing = [], []
    for _ in range(_FLUSHES):
        entries = list(log.entries(_EXECUTIONS_PER_FLUSH))
        started = time.process_time()
        for entry in entries:
            replica.apply(replica.state.index + 1, 1, entry)
        applied = time.process_time()
        await flush
        applying.append(applied - started)
        flushing.append(time.process_time() - applied)
        flush = asyncio.ensure_future(anext(flushes))
    flush.cancel()
    await store.close()
    completed = sum(ended.state == "COMPLETED" for ended in replica.state.ended.values())
    if completed != _FLUSHES * _EXECUTIONS_PER_FLUSH:
        raise RuntimeError(f"only {completed} executions completed")
    scale = 1e6 / _EXECUTIONS_PER_FLUSH
    return sorted(applying)[_FLUSHES // 2] * scale, sorted(flushing)[_FLUSHES // 2] * scale


def main() -> None:
    """Print the cost of each kind of execution."""
    gc.freeze()
    gc.set_threshold(10_000, 5, 2_000)  # As in the node process.
    for name, (calls, runs_first) in _CASES.items():
        with tempfile.TemporaryDirectory(prefix="molecule-bench-") as folder:
            apply_us, flush_us = asyncio.run(
                cpu_us_each(Path(folder), calls=calls, runs_first=runs_first)
            )
        sys.stdout.write(
            f"{name}: {apply_us + flush_us:.0f} µs (apply {apply_us:.0f}, flush {flush_us:.0f})\n"
        )


if __name__ == "__main__":
    main()
