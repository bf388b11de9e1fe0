"""Patch the standard library so that simulated processes get simulated time and randomness.

Inside a simulated process, the `time` and `secrets` functions that the product uses follow the
machine's clock and the seed. Outside, they are unchanged. Functions that would measure the
simulator itself, or repeat the same work for every worker, are patched too.
"""

import asyncio
import contextlib
import secrets
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from molecule.definition import package
from molecule.definition.resources.build_results import RunnableProcess
from molecule.worker.attempts import runner
from molecule.worker.node_client import kernel_lease
from tests.simulation.whole.list_thread import SimulatedLists
from tests.simulation.whole.loop import RUNNING, ProcessLoop

WALL_EPOCH_S = 1_700_000_000.0


def _clock(real: Callable[..., Any], unit: float, *, is_wall: bool = False) -> Callable[..., Any]:
    def read(*args: Any) -> Any:
        process = RUNNING[-1]
        if process is None:
            return real(*args)
        seconds = WALL_EPOCH_S + process.wall_s() if is_wall else process.clock.now_s()
        return seconds if unit == 1 else int(seconds * unit)

    return read


def _seeded(
    real: Callable[..., Any], draw: Callable[[ProcessLoop, int], Any]
) -> Callable[..., Any]:
    def drawn(size: int | None = None) -> Any:
        process = RUNNING[-1]
        return real(size) if process is None else draw(process, 32 if size is None else size)

    return drawn


def _track_generator(generator: Any) -> None:
    """Keep a generator alive in its process, so that the garbage collector cannot close it."""
    process = RUNNING[-1]
    if process is not None:
        process.generators.append(generator)


def _nothing(_: object) -> None:
    """Do nothing.

    Each process tracks its own tasks and generators and closes them after the run.
    """


_MEMORY_BYTES = 100_000_000


def _memory() -> int:
    """Return a fixed memory use, because the simulator's own is meaningless here."""
    return _MEMORY_BYTES


def _opener() -> Callable[..., RunnableProcess]:
    """Return an `open_package` that opens each package only once per run."""
    opened: dict[tuple[bytes, bytes], RunnableProcess] = {}
    open_package = package.open_package

    def opens(content: bytes, settings: bytes, *around: Any) -> RunnableProcess:
        found = opened.get((content, settings))
        if found is None:
            found = opened[content, settings] = open_package(content, settings, *around)
        return found

    return opens


@contextlib.contextmanager
def simulated_runtime() -> Iterator[None]:
    """Apply the patches inside the block."""
    replaced: list[tuple[Any, str, Callable[..., Any]]] = [
        (time, "monotonic", _clock(time.monotonic, 1)),
        (time, "monotonic_ns", _clock(time.monotonic_ns, 1e9)),
        (time, "perf_counter", _clock(time.perf_counter, 1)),
        (time, "perf_counter_ns", _clock(time.perf_counter_ns, 1e9)),
        (time, "clock_gettime_ns", _clock(time.clock_gettime_ns, 1e9)),
        (time, "time", _clock(time.time, 1, is_wall=True)),
        (time, "time_ns", _clock(time.time_ns, 1e9, is_wall=True)),
        (secrets, "randbits", _seeded(secrets.randbits, lambda p, n: p.rng.getrandbits(n))),
        (secrets, "token_bytes", _seeded(secrets.token_bytes, lambda p, n: p.rng.randbytes(n))),
        (secrets, "token_hex", _seeded(secrets.token_hex, lambda p, n: p.rng.randbytes(n).hex())),
        (kernel_lease, "resident_bytes", _memory),
        (package, "open_package", _opener()),
        (runner, "LongLists", SimulatedLists),
    ]
    # Nothing reads the interpreter's set of all tasks, and maintaining it is slow.
    tasks = getattr(asyncio.tasks, "_all_tasks", None)
    if tasks is not None:  # renamed in later Python versions
        replaced.append((tasks, "add", _nothing))
    with contextlib.ExitStack() as stack:
        stack.callback(sys.set_asyncgen_hooks, *sys.get_asyncgen_hooks())
        sys.set_asyncgen_hooks(_track_generator, _nothing)
        for module, name, function in replaced:
            stack.callback(setattr, module, name, getattr(module, name))
            setattr(module, name, function)
        yield
