"""Serve the gRPC service that workers connect to on the node's Unix socket."""

from collections.abc import AsyncIterator, Sequence
from typing import Any

from molecule.node.workers.streams import WorkerStreams
from molecule.rpc import large_payloads
from molecule.wire.v1 import worker_pb2 as w
from molecule.wire.v1 import worker_pb2_grpc


class WorkerHost(worker_pb2_grpc.WorkerHostServicer):
    """The gRPC servicer that passes each worker's stream to `WorkerStreams`."""

    def __init__(self, links: WorkerStreams) -> None:
        self._links = links

    # gRPC also accepts a coroutine here.
    async def Work(  # type: ignore[override]  # noqa: N802
        self, request_iterator: AsyncIterator[w.FromWorkerBatch], context: Any
    ) -> None:
        """Serve one worker's stream, from its hello message until it closes."""

        async def write(messages: Sequence[w.ToWorker]) -> None:
            batch = w.ToWorkerBatch()
            large_payloads.copy_into(batch.messages, messages)
            await context.write(batch)

        incoming = (message async for batch in request_iterator for message in batch.messages)
        await self._links.serve(incoming, write)
