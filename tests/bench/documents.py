"""One execution with many documents, in a single worker without a cluster.

CPU time and memory are those of the worker process. They include the fake node, which costs little:
it writes documents to files and acknowledges commands immediately.
"""

import asyncio
import json
import os
import sys
from collections.abc import Iterable
from dataclasses import asdict
from pathlib import Path
from typing import Final

from tests.bench import bench_cluster
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.standalone_task import KILLED, Measurements, Task
from tests.tidy.source import ROOT

MAP: Final = Goal(
    "documents", "a map of ten fields, per core of a worker", "documents/s", 20_000, True
)
EACH: Final = Goal("documents", "foreach over 100,000 documents: memory grows by", "MB", 10)
EACH_RATE: Final = Goal("documents", "that foreach, a checkpoint for each ten", "documents/s")
FILE: Final = Goal(
    "documents", "a CSV of 2 GB, worker killed in the middle: most memory", "MB", 300
)
FILE_RATE: Final = Goal("documents", "that CSV, per core of a worker", "MB/s")

_TOUCH: Final = "{id: touch, type: bench.touch, connection: nothing}"
_STEPS: Final = {
    "ten": """
  - id: ten
    type: map
    to:
      flight: carrier & number
      day: $substringBefore(time, "T")
      minutes: $number(delay)
      late: $number(delay) > 15
      origin: $uppercase(from)
      destination: $uppercase(to)
      km: $round(miles * 1.609, 1)
      tail: tail
      year: $number($substring(time, 0, 4))
      via: stops[0]
""",
    "each": f"""
  - id: each
    type: foreach
    size: 10
    pass_output: false
    steps: [{{id: make, type: map, to: {{flight: carrier & number}}}}, {_TOUCH}]
""",
    "file": f"""
  - id: read
    type: file.read
    connection: inbox
    path: ${{name}}
    format: bytes
    large: true
    timeout: 30m
  - {{id: rows, type: split, format: csv}}
  - id: each
    type: foreach
    size: 500
    pass_output: false
    steps:
      - {{id: make, type: map, to: {{flight: carrier & number, minutes: $number(delay)}}}}
      - {{id: all, type: combine, format: csv}}
      - {_TOUCH}
""",
}
_ROW: Final = "UA,{n},EWR,ORD,{delay},719,N{n},2013-01-01,{text}\n"
_ROWS_AT_ONCE: Final = 1_000


async def measure(figures: Figures, scale: Scale, folder: Path, *, is_first: bool) -> None:
    """Measure `map` and `foreach` once. The large file is measured in the first run only."""
    bench_cluster.install_extension(folder / "extension")
    number = 20_000 if scale.is_quick else 100_000
    took = await _run(folder, "ten", map(_flight, range(number)))
    figures.note(MAP, number / took.cpu_s)
    took = await _run(folder, "each", map(_flight, range(number)))
    half = len(took.memory_mb) // 2
    growth = max(took.memory_mb[half:]) - max(took.memory_mb[:half])
    figures.note(EACH, max(0.0, growth), peak_mb=round(took.peak_mb), words=took.words)
    figures.note(EACH_RATE, number / took.cpu_s)
    if is_first:
        await _file(figures, folder, size_mb=100 if scale.is_quick else 2_000)


async def _file(figures: Figures, folder: Path, *, size_mb: int) -> None:
    await asyncio.to_thread(write_flights, folder / "flights.csv", size_mb)
    given = [{"name": "flights.csv"}]
    await _run(folder, "file", given, words_max=size_mb)
    took = await _run(folder, "file", given)
    figures.note(FILE, took.peak_mb, words=took.words, words_before=size_mb)
    figures.note(FILE_RATE, size_mb * took.words / (took.words + size_mb) / took.cpu_s)


async def _run(
    folder: Path, name: str, documents: Iterable[object], *, words_max: int = 0
) -> Measurements:
    """Run a process in a new worker, resuming from any checkpoint, and return its measurements."""
    kept = folder / name
    kept.mkdir(exist_ok=True)
    head = f"molecule: 2\nprocess: {name}\ntrigger: {{type: manual}}\nsteps:"
    environment = {"environment": "bench", "connections": {"inbox": {"root": str(folder)}}}
    files = {
        f"processes/{name}.yaml": head + _STEPS[name],
        "connections/inbox.yaml": "connection: inbox\nconnector: file\n",
        "connections/nothing.yaml": "connection: nothing\nconnector: bench\n",
        "environments/bench.yaml": json.dumps(environment),
    }
    return await run_task(Task(files, name, str(kept), list(documents), words_max))


async def run_task(task: Task) -> Measurements:
    """Run a task in a new worker, and raise `Disturbed` if its execution fails."""
    worker = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "tests.bench.standalone_worker"),
        cwd=ROOT,
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )
    output, errors = await worker.communicate(json.dumps(asdict(task)).encode())
    if task.words_max and worker.returncode == KILLED:
        return Measurements()
    took = (
        Measurements(**json.loads(output))
        if output
        else Measurements(error=errors.decode()[-2_000:])
    )
    if took.state != "COMPLETED":
        raise bench_cluster.Disturbed(f"{task.process}: {took.state} {took.error}")
    Path(task.folder, "committed").unlink(missing_ok=True)
    return took


def _flight(number: int) -> dict[str, object]:
    return {
        "carrier": "UA",
        "number": str(number),
        "time": "2013-01-01T05:15:00Z",
        "delay": str(number % 60),
        "from": "ewr",
        "to": "ord",
        "miles": 719,
        "tail": f"N{number % 900}",
        "stops": ["den", "sfo"],
    }


def write_flights(path: Path, size_mb: int) -> None:
    """Write a CSV file of this size. Only its middle row has the carrier `MIDDLE`."""
    rows = [
        _ROW.format(n=n, delay=n % 60, text="x" * (800 + n % 100)) for n in range(_ROWS_AT_ONCE)
    ]
    block = "".join(rows).encode()
    with path.open("wb") as file:
        file.write(b"carrier,number,origin,destination,delay,miles,tail,day,text\n")
        for end_mb in (size_mb // 2, size_mb):
            while file.tell() < end_mb * 1_000_000:
                file.write(block)
            if end_mb < size_mb:
                file.write(_ROW.format(n=0, delay=0, text="").replace("UA", "MIDDLE", 1).encode())
        file.flush()
        os.fsync(file.fileno())
