"""Rehearse a restore: pay, back up, pay more, lose the disk, restore, release and resend.

The drill runs the commands of the manual against a cluster of its own.

Invariant: no setting of the user reaches that cluster. A variable such as `MOLECULE_DATA` or
`MOLECULE_BACKUP__TO` could otherwise point it at a live cluster's data or backups.
"""

import asyncio
import contextlib
import os
import secrets
import shutil
import signal
import sys
import time
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from pathlib import Path
from typing import Final, NamedTuple

from molecule.chaos import cluster_client, final_state_reader, load_process
from molecule.chaos.cluster_client import ClusterClient, Submission
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.history.records import (
    FaultBegan,
    FaultConfirmed,
    FaultEnded,
    FaultUnconfirmed,
    Outcome,
    Phase,
    PhaseBegan,
)
from molecule.cli.local import cluster_folder, node_processes
from molecule.cli.local.local_cluster import LocalCluster
from molecule.client import context_file
from molecule.model.naming import idempotency_keys

NODE: Final = "n1"
FAULT: Final = "restore"
_INHERITED: Final = (
    *("PATH", "HOME", "LANG", "LC_ALL", "TMPDIR", "XDG_RUNTIME_DIR"),
    *("PYTHONHOME", "PYTHONPATH", "LD_LIBRARY_PATH"),
)
_COMMAND_WITHIN_S: Final = 600.0
_EXIT_WITHIN_S: Final = 60.0
_ENDED_WITHIN_S: Final = 180.0
_ATTEMPTS: Final = 30
_GROUP: Final = 5
"""The number of invoices that share each history."""


class DrillStopped(Exception):
    """A step of the drill failed, so the rest cannot run."""


class _Order(NamedTuple):
    key: str
    invoice: str


def isolated_environment(environ: Mapping[str, str], backups: Path) -> dict[str, str]:
    """Return the environment of the drill's commands and of its node."""
    # Without a log archive, everything after the backup is in the data-loss window.
    return {name: environ[name] for name in _INHERITED if name in environ} | {
        "MOLECULE_BACKUP__TO": str(backups),
        "MOLECULE_BACKUP__LOG_EVERY_MS": "0",
    }


class RestoreDrill:
    """A single-use drill in `folder`, which must be new and is the drill's alone."""

    def __init__(
        self,
        folder: Path,
        *,
        name: str,
        target_url: str,
        recorder: HistoryRecorder,
        report: Callable[[str], None],
    ) -> None:
        self._folder, self._name, self._target_url = folder, name, target_url
        self._recorder, self._report = recorder, report
        self._nodes, self._backups = folder / "cluster", folder / "backups"
        self._context = self._nodes / cluster_folder.CONTEXT_FILE
        self.log = self._nodes / NODE / "log.jsonl"

    async def execute(self) -> None:
        """Run the drill, and stop its node however it ends. Raises `DrillStopped`."""
        try:
            self._report("starting a temporary cluster of one node")
            self._backups.mkdir()
            await self._run("up", "--folder", self._nodes, "--nodes", "1", "--name", self._name)
            await self._deploy()
            await self._rehearse()
        finally:
            # The data is discarded, so a graceful stop would only take longer.
            await self._kill()

    async def _rehearse(self) -> None:
        paid, held, retried, resubmitted, new = (
            [_Order(f"{group}-{n}", f"invoice-{group}-{n}") for n in range(1, _GROUP + 1)]
            for group in ("paid", "held", "retried", "resubmitted", "new")
        )
        async with self._client() as cluster:
            self._report(f"paying {_GROUP} invoices, accepting {_GROUP} more, and backing up")
            await self._wait_for(cluster, await self._submit(cluster, paid))
            await self._command("process", "pause", load_process.PROCESS)
            waiting = await self._submit(cluster, held)
            await self._command("cluster", "backup")
            backup = max(self._backups.glob("*.backup"))
            self._report(f"paying {3 * _GROUP} invoices after the backup")
            await self._command("process", "resume", load_process.PROCESS)
            forgotten = await self._submit(cluster, [*retried, *resubmitted])
            await self._wait_for(cluster, [*waiting, *forgotten])
        self._recorder.add(PhaseBegan, phase=Phase.FAULTS)
        await self._lose_and_restore(backup, forgotten)
        self._recorder.add(PhaseBegan, phase=Phase.CALM)
        async with self._client() as cluster:
            self._report(f"resending the invoices, and {_GROUP} new ones")
            # A retry would restore the invoice's key, so `resubmitted` comes only as new work.
            retries = await self._submit(cluster, [*paid, *held, *retried])
            again = [_Order(_fresh_key(), order.invoice) for order in (*paid, *resubmitted, *new)]
            executions = {*waiting, *retries, *await self._submit(cluster, again)}
            self._recorder.add(PhaseBegan, phase=Phase.FINAL)
            await self._wait_for(cluster, sorted(executions))

    async def _lose_and_restore(self, backup: Path, forgotten: list[str]) -> None:
        self._report("killing the node, deleting its data, and restoring the backup")
        fault = self._recorder.next_fault()
        self._recorder.add(
            FaultBegan, fault=fault, fault_kind=FAULT, nodes=(NODE,), aim="all", means="processes"
        )
        await self._kill()
        node = LocalCluster.at(self._nodes).node(NODE)
        shutil.rmtree(node.data)
        await self._run("cluster", "restore", backup, "--config", node.config, "--latest")
        await self._run("up", "--folder", self._nodes)
        async with self._client() as cluster:
            states = [await cluster.execution_status(node.url, each) for each in forgotten]
        if all(status is not None and status.state is None for status in states):
            evidence = {"executions_forgotten": len(forgotten)}
            self._recorder.add(FaultConfirmed, fault=fault, evidence=evidence)
        else:
            why = "the restored cluster did not report the work after the backup as unknown"
            self._recorder.add(FaultUnconfirmed, fault=fault, why=why)
        self._report("running: molecule cluster release --all --assume verify --triggers")
        await self._command("cluster", "release", "--all", "--assume", "verify", "--triggers")
        await self._command("process", "resume", load_process.PROCESS)
        self._recorder.add(FaultEnded, fault=fault)

    async def _deploy(self) -> None:
        repository = self._folder / "repository"
        for name, text in load_process.paying_files(self._target_url).items():
            (repository / name).parent.mkdir(parents=True, exist_ok=True)
            (repository / name).write_text(text, encoding="utf-8")
        await self._command("apply", "-f", repository, "--environment", load_process.ENVIRONMENT)

    @contextlib.asynccontextmanager
    async def _client(self) -> AsyncIterator[ClusterClient]:
        context = context_file.load(self._context)
        async with cluster_client.create_http_client(context) as http:
            yield ClusterClient(context.urls, http)

    async def _submit(self, cluster: ClusterClient, orders: Iterable[_Order]) -> list[str]:
        work = Submission(load_process.PROCESS, load_process.ENVIRONMENT)
        executions = []
        for key, invoice in orders:
            for _ in range(_ATTEMPTS):
                answer = await cluster_client.submit(
                    cluster,
                    self._recorder,
                    work,
                    client="c1",
                    url=cluster.urls[0],
                    key=key,
                    invoice=invoice,
                )
                if answer.outcome is Outcome.OK:
                    executions.append(answer.execution)
                    break
                await asyncio.sleep(1)
            else:
                raise DrillStopped(f"the submission {key} was not accepted: {answer.code}")
        return executions

    async def _wait_for(self, cluster: ClusterClient, executions: Iterable[str]) -> None:
        deadline_s = time.monotonic() + _ENDED_WITHIN_S
        await final_state_reader.record_endings(
            cluster, self._recorder, cluster.urls[0], executions, deadline_s=deadline_s
        )

    async def _kill(self) -> None:
        if not cluster_folder.exists(self._nodes):
            return
        local = LocalCluster.at(self._nodes)
        if (supervisor := local.running_supervisor(local.node(NODE))) is not None:
            node_processes.signal_all(supervisor, signal.SIGKILL)
            await node_processes.wait_until_exited(supervisor, within_s=_EXIT_WITHIN_S)

    async def _command(self, *words: str | Path) -> None:
        await self._run(*words, "--context", self._context)

    async def _run(self, *words: str | Path) -> None:
        printed = self._folder / "output.txt"
        with printed.open("wb") as file:
            # In its own session, a command is not interrupted while it starts a node that `_kill`
            # could not find yet.
            process = await asyncio.create_subprocess_exec(
                *(sys.executable, "-P", "-m", "molecule", *words),
                cwd=self._folder,
                env=isolated_environment(os.environ, self._backups),
                stdin=asyncio.subprocess.DEVNULL,
                stdout=file,
                stderr=file,
                start_new_session=True,
            )
        try:
            await _wait_or_kill(process, _COMMAND_WITHIN_S)
        except asyncio.CancelledError:
            await _wait_or_kill(process, _EXIT_WITHIN_S)
            raise
        if process.returncode:
            command = " ".join(("molecule", *map(str, words)))
            text = " ".join(printed.read_text(encoding="utf-8", errors="replace").split())
            raise DrillStopped(f"`{command}` ended with exit code {process.returncode}: {text}")


async def _wait_or_kill(process: asyncio.subprocess.Process, within_s: float) -> None:
    try:
        async with asyncio.timeout(within_s):
            await process.wait()
    except TimeoutError:
        with contextlib.suppress(ProcessLookupError):
            process.kill()
        await process.wait()


def _fresh_key() -> str:
    """Return a key like those of new work, which nothing marks as a possible retry."""
    return idempotency_keys.make_key(time.time_ns() // 1_000_000, secrets.token_bytes(10))
