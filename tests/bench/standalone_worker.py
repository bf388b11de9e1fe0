"""Run one execution in a worker without a cluster: `python -m tests.bench.standalone_worker`.

The task is read as JSON from standard input, and the measurements are written to standard output. A
fake node stores documents and the last checkpoint in a folder, so that a second process can resume
after the first is killed.
"""

import asyncio
import hashlib
import json
import os
import sys
import time
from dataclasses import asdict
from pathlib import Path

from molecule.telemetry import startup_tuning  # must be imported first, as in a real worker

# isort: split
import psutil

from molecule.component import registry as registries
from molecule.config import Limits
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import ExecutionRunner, Services
from molecule.worker.node_client.cluster_clock import ClusterClock
from molecule.worker.node_client.kernel_lease import Lease, boottime_us, resident_bytes
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.steps.step_executor import StepExecutor
from tests.bench.standalone_task import KILLED, Measurements, Task
from tests.fakes import accepted_repeats

_ENVIRONMENT = "bench"
_OBJECTS = 20_000
"""The same garbage collector setting as in a real worker."""
_LEASE_US = 3_600_000_000


class _FakeNode:
    """A fake node that serves the worker's calls from a folder."""

    def __init__(self, folder: Path, took: Measurements, words_max: int) -> None:
        self._folder, self._took, self._words_max = folder, took, words_max
        self.committed = folder / "committed"

    async def call(self, message: w.FromWorker) -> w.CallAnswer:
        match message.WhichOneof("kind"):
            case "document_put":
                content = message.document_put.content
                digest = hashlib.sha256(content).hexdigest()
                await asyncio.to_thread((self._folder / digest).write_bytes, content)
                reference = c.DocumentRef(digest=digest, size_bytes=len(content))
                return w.CallAnswer(done=True, reference=reference)
            case "document_get":
                place = self._folder / message.document_get.reference.digest
                return w.CallAnswer(done=True, content=await asyncio.to_thread(place.read_bytes))
            case _:
                return self._word(message.word)

    def _word(self, word: w.Word) -> w.CallAnswer:
        for command in word.commands:
            if command.HasField("record_checkpoint"):
                self._commit(command.record_checkpoint)
            elif command.HasField("end_attempt"):
                self._took.state = command.end_attempt.state
                self._took.error = command.end_attempt.error
        self._took.words += 1
        if self._took.words % 100 == 0:
            self._took.memory_mb.append(memory_mb())
        if self._took.words == self._words_max:
            os._exit(KILLED)
        return w.CallAnswer(done=True, outcomes=[w.WordOutcome(applied=True)] * len(word.commands))

    def _commit(self, checkpoint: c.RecordCheckpoint) -> None:
        waiting = self.committed.with_suffix(".new")
        waiting.write_bytes(checkpoint.SerializeToString())
        waiting.replace(self.committed)


def cpu_s() -> float:
    """Return the CPU time of this process and of its script sandboxes."""
    sandboxes = (child.cpu_times() for child in psutil.Process().children())
    return sum(times.user + times.system for times in sandboxes) + time.process_time()


def memory_mb() -> float:
    """Return the resident memory of this process."""
    return resident_bytes() / 1e6


def peak_mb() -> float:
    """Return the peak resident memory. `getrusage` would report the parent's if that is higher."""
    status = Path("/proc/self/status").read_text(encoding="ascii")
    return int(status.partition("VmHWM:")[2].split()[0]) * 1024 / 1e6


async def run(task: Task) -> Measurements:
    """Run the execution to completion, resuming from the folder's checkpoint if there is one."""
    registry, limits, took = registries.discover(), Limits(), Measurements()
    built = accepted_repeats.build(task.files, _ENVIRONMENT, registry)
    if built.findings:
        raise SystemExit("\n".join(map(str, built.findings)))
    packages, processing = ProcessCache(registry, limits), StepExecutor()
    packages.put(f"environment:{_ENVIRONMENT}", built.environment_settings)
    version = next(each for each in built.versions if each.process == task.process)
    packages.put(version.version, version.package)
    node, lease = _FakeNode(Path(task.folder), took, task.words_max), Lease()
    lease.arm()
    lease.renew(boottime_us() + _LEASE_US)
    documents = [Document(DocumentId(str(at)), value) for at, value in enumerate(task.input)]
    order = w.RunExecution(
        execution="e1",
        token=1,
        attempt=1,
        version=version.version,
        environment=_ENVIRONMENT,
        input=payload.encode_documents(documents),
        cluster_time_ms=time.time_ns() // 1_000_000,
    )
    if node.committed.exists():
        kept = c.RecordCheckpoint.FromString(node.committed.read_bytes())
        order.sequence = kept.sequence
        if kept.position.WhichOneof("body") == "stored":
            order.position_ref.CopyFrom(kept.position)
        else:
            order.position = kept.position.inline
    del documents
    task.input.clear()
    startup_tuning.freeze_heap(objects=_OBJECTS)
    services = Services(node, lease, ClusterClock(), packages, processing, limits, settle_ms=10)
    took.began_mb, began = memory_mb(), cpu_s()
    await ExecutionRunner(order, services).run()
    took.cpu_s = cpu_s() - began
    took.peak_mb = peak_mb()
    await packages.close()
    processing.close()
    return took


def main() -> None:
    """Run the task from standard input and print its measurements."""
    took = asyncio.run(run(Task(**json.load(sys.stdin))))
    json.dump(asdict(took), sys.stdout)


if __name__ == "__main__":
    main()
