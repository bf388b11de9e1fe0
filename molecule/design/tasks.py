"""Run design tasks on one thread of a worker.

Invariant: however many people are editing, design tasks occupy at most one thread of a worker, and
never its event loop.
"""

import asyncio
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Final

import orjson

from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.design import catalog
from molecule.design.task_input import TaskInput
from molecule.model.design_tasks import Task
from molecule.model.encoding import lossless_json
from molecule.wire.v1 import worker_pb2 as w

_HANDLERS: Final[Mapping[str, Callable[[TaskInput], Mapping[str, Any]]]] = {
    Task.LIST_COMPONENTS: catalog.list_components,
}
_THREAD: Final = ThreadPoolExecutor(1, thread_name_prefix="design")


async def run(task: w.DesignTask, registry: Registry, limits: Limits) -> w.WorkerReply:
    """Run a task. Cancelling the call drops a task that has not started."""
    loop = asyncio.get_running_loop()
    return await loop.run_in_executor(_THREAD, perform, task, registry, limits)


def perform(task: w.DesignTask, registry: Registry, limits: Limits) -> w.WorkerReply:
    """Run a task on the calling thread."""
    arguments = lossless_json.loads_stored(task.arguments)
    result = _HANDLERS[task.name](TaskInput(arguments, dict(task.files), registry, limits))
    return w.WorkerReply(design=lossless_json.dumps(result, option=orjson.OPT_NON_STR_KEYS))
