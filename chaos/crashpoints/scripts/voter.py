"""Crash-point script for a whole voter: its journal, `state.db` and documents together.

After a crash, every accepted submission must have its execution and its input, whichever of the
three stores held them. A node whose first start was interrupted must start.
"""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from chaos.crashpoints.script_protocol import begin, done, require
from molecule.cluster.state.command_outcome import Applied
from molecule.config import Limits, NodeConfig, TlsFiles
from molecule.model.naming.ids import ExecutionId
from molecule.model.settings.storage_settings import Headroom
from molecule.node.replication.replica import Replica
from molecule.node.wiring.startup import OpenedData, open_data
from molecule.raft.model.outbox import Role, SnapshotMark
from molecule.raft.model.settings import RaftLimits, Timing
from molecule.raft.runtime.driver import RaftDriver
from molecule.storage.row_types import EMPTY_MARK
from molecule.wire.v1 import commands_pb2 as c

BOUNDS = RaftLimits(segment_bytes=2048, reserve_bytes=256, entries_kept=2, bytes_kept=600)
STEPS = 16
_TIMING = Timing(election_min=0.01, election_max=0.02, step_down=5.0, keepalive=0.1)
_LIMITS = Limits(flush_rows_max=12, flush_interval_ms=5, document_small_bytes_max=1_000)
_FOLDER = "data"
_LARGE_BYTES = 5_000
_SETUP = 1
"""The step that creates the data directory, forms the cluster and deploys a process."""
_ENVIRONMENT, _PROCESS = "test", "orders"
_AT_MS = 1_700_000_000_000


@dataclass
class _Voter:
    """One incarnation of the voter."""

    opened: OpenedData
    replica: Replica
    driver: RaftDriver
    saved: int = 0
    has_saved: asyncio.Event = field(default_factory=asyncio.Event)

    async def commit(self, **kind: Any) -> object:
        """Commit one command and return its outcome."""
        entry = c.Entry(at_ms=_AT_MS, commands=[c.Command(version=1, **kind)])
        applied: Any = await self.driver.propose(entry.SerializeToString())
        return applied[1][0]

    async def wait_until_saved(self) -> None:
        """Wait until the journal knows that everything accepted so far is in `state.db`."""
        while self.saved < self.replica.state.index:
            await self.has_saved.wait()
            self.has_saved.clear()

    async def flush(self) -> None:
        """Flush the state continuously, and let the journal compact up to each flush."""
        async for mark in self.replica.flush_loop():
            self.driver.snapshot_saved(SnapshotMark(mark.index, mark.term))
            self.saved = mark.index
            self.has_saved.set()


class _NullTransport:
    """A transport for a single-node cluster, which has no peers."""

    def set_peers(self, addresses: Mapping[str, str]) -> None:
        """Ignore peer addresses."""

    def send(self, peer: str, connection: int, frame: bytes) -> None:
        """Discard the frame."""


class VoterScript:
    """Runs a single-node cluster that accepts executions."""

    def run(self, folder: Path) -> None:
        """Start the voter (1), then accept one execution per step while flushing the state."""
        asyncio.run(_run(folder))

    def check(self, folder: Path, started: int, done: int) -> None:
        """Restart, verify each execution and its input, accept another and restart again."""
        asyncio.run(_check(folder, started, done))


async def _run(folder: Path) -> None:
    begin(_SETUP)
    async with _started(folder) as voter:
        await _set_up(voter)
        done(_SETUP)
        for step in range(_SETUP + 1, STEPS + 1):
            begin(step)
            await _accept(voter, step)
            done(step)
            if step % 3 == 0:
                await voter.wait_until_saved()


async def _check(folder: Path, started: int, done: int) -> None:
    async with _started(folder) as voter:
        if not done:
            await _set_up(voter)
        for step in range(_SETUP + 1, STEPS + 1):
            await _require_durable(voter, step, started, done)
        await _accept(voter, STEPS + 1)
    async with _started(folder) as voter:
        await _require_durable(voter, STEPS + 1, STEPS + 1, STEPS + 1)


async def _require_durable(voter: _Voter, step: int, started: int, done: int) -> None:
    execution = voter.replica.state.executions.get(ExecutionId(f"e{step}"))
    require(execution or step > done, f"the execution of step {step} is missing")
    require(
        not execution or step <= started,
        f"the execution of step {step} exists but was never submitted",
    )
    if execution:
        row = await voter.opened.store.payload(execution.id, "input")
        require(row is not None, f"the input row of step {step} is missing")
        for digest in execution.input.digests:
            content = await voter.opened.documents.get(digest)
            require(
                content == _body(step),
                f"the input of step {step} is missing or has the wrong contents",
            )


async def _set_up(voter: _Voter) -> None:
    await voter.commit(claim_leadership=c.ClaimLeadership(node="n1"))
    await voter.commit(register_node=c.RegisterNode(node="n1", life="1", voter=True))
    await voter.commit(put_environment=c.PutEnvironment(environment=_ENVIRONMENT, digest="1"))
    package = c.Payload(inline=b"package")
    await voter.commit(put_version=c.PutVersion(process=_PROCESS, version="v1", package=package))
    await voter.commit(
        activate_version=c.ActivateVersion(environment=_ENVIRONMENT, process=_PROCESS, version="v1")
    )


async def _accept(voter: _Voter, step: int) -> None:
    reference = await voter.opened.documents.put(_body(step))
    stored = c.DocumentRef(digest=reference.digest, size_bytes=reference.size_bytes)
    outcome = await voter.commit(
        submit_execution=c.SubmitExecution(
            execution=f"e{step}",
            idempotency_key=f"k{step}",
            body_digest=reference.digest,
            environment=_ENVIRONMENT,
            process=_PROCESS,
            input=c.Payload(stored=stored),
        )
    )
    require(isinstance(outcome, Applied), f"step {step} was not accepted: {outcome}")


def _body(step: int) -> bytes:
    return bytes([step]) * (_LARGE_BYTES if step % 2 else 50)


@asynccontextmanager
async def _started(folder: Path) -> AsyncIterator[_Voter]:
    """Start a voter the way the node runtime does, but without a network."""
    opened = await open_data(_config(folder), bounds=BOUNDS)
    fatal: list[str] = []
    replica = Replica(opened.machine, opened.store, _LIMITS)
    mark = opened.store.mark
    driver = RaftDriver(
        folder=opened.folder,
        timing=_TIMING,
        snapshot=SnapshotMark(mark.index, mark.term) if mark != EMPTY_MARK else None,
        state_machine=replica,
        transport=_NullTransport(),
        snapshot_sender=None,  # type: ignore[arg-type]  # no peer receives snapshots
        snapshot_store=None,  # type: ignore[arg-type]  # no peer sends snapshots
        on_fatal=fatal.append,
        on_installed=lambda _: None,
        bounds=BOUNDS,
    )
    leads = asyncio.Event()

    def on_role(role: Role) -> None:
        if role.is_leader:
            leads.set()

    driver.on_role(on_role)
    flushing = None
    try:
        await driver.start()
        voter = _Voter(opened, replica, driver)
        flushing = asyncio.create_task(voter.flush())
        await leads.wait()
        await driver.barrier()
        yield voter
        require(not fatal, f"the voter stopped with a fatal error: {fatal}")
    finally:
        if flushing is not None:
            flushing.cancel()
            await asyncio.gather(flushing, return_exceptions=True)
        await driver.stop()
        await opened.close()


def _config(folder: Path) -> NodeConfig:
    nothing = TlsFiles(ca="", certificate="", key="")
    return NodeConfig(
        id="n1",
        data=str(folder / _FOLDER),
        tls=nothing,
        admin_token_file="",
        limits=_LIMITS,
        # Avoid the disk reserve file, which is large and irrelevant to this test.
        headroom=Headroom(reserve_held_from_percent=95),
    )
