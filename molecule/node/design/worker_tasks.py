"""Hand design tasks to a worker of this node."""

from collections.abc import Mapping
from typing import Any, Final

from molecule.model.codec import lossless_json
from molecule.model.design_tasks import Task
from molecule.model.errors import (
    Finding,
    InvalidInput,
    InvalidProcess,
    MoleculeError,
    Overloaded,
    Unavailable,
)
from molecule.node.submission.submitter import AskWorker
from molecule.wire.v1 import worker_pb2 as w

_PENDING_MAX: Final = 32


class WorkerTasks:
    """Sends tasks, and refuses more while too many are waiting."""

    def __init__(self, ask_worker: AskWorker) -> None:
        self._ask_worker = ask_worker
        self._pending = 0

    async def run(
        self,
        task: Task,
        arguments: Mapping[str, Any],
        files: Mapping[str, bytes] | None = None,
        deployed: w.Deployed | None = None,
    ) -> dict[str, Any]:
        """Return a task's result. Raises `InvalidInput` if the worker refuses the input."""
        request = w.DesignTask(
            name=task, arguments=lossless_json.dumps(arguments), files=files, deployed=deployed
        )
        reply = await self.ask(w.WorkerRequest(design=request))
        result: dict[str, Any] = lossless_json.loads_stored(reply.design)
        return result

    async def build(self, files: Mapping[str, bytes], deployed: w.Deployed) -> w.WorkerReply:
        """Build files as a deployment would. Raises `InvalidProcess` with their errors."""
        build = w.BuildPackage(environment=deployed.environment, files=files, deployed=deployed)
        return await self.ask(w.WorkerRequest(build=build))

    async def ask(self, request: w.WorkerRequest) -> w.WorkerReply:
        """Return a worker's reply, or raise the error that it reports."""
        if self._pending >= _PENDING_MAX:
            raise Overloaded(f"this node is busy with {_PENDING_MAX} design requests: try again")
        self._pending += 1
        try:
            reply = await self._ask_worker(request)
        finally:
            self._pending -= 1
        if found := reply.findings:
            raise InvalidProcess(
                tuple(
                    Finding(f.file, f.line, f.column, f.where, f.what, f.hint, f.code)
                    for f in found
                )
            )
        if reply.code == Unavailable.code:
            raise Unavailable(reply.message)
        if reply.code == MoleculeError.code:
            raise MoleculeError(reply.message)
        if reply.code:
            raise InvalidInput(reply.message)
        return reply
