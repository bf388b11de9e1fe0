"""The gRPC service that receives the gateway's stream of submissions on the unix socket."""

from collections.abc import AsyncIterator, Sequence
from typing import Any

from molecule.config import Limits
from molecule.rpc import large_payloads, submission_stream
from molecule.rpc.submission_stream import Answer
from molecule.wire.v1 import submissions_pb2 as s
from molecule.wire.v1 import submissions_pb2_grpc


class SubmissionsService(submissions_pb2_grpc.SubmissionsServicer):
    """Passes each streamed submission to `answer`, which is the gateway service's `submit`."""

    def __init__(self, answer: Answer, limits: Limits) -> None:
        self._answer = answer
        self._limits = limits

    # gRPC also accepts a coroutine that writes to the context.
    async def Carry(  # type: ignore[override]  # noqa: N802
        self, request_iterator: AsyncIterator[s.SubmitCallBatch], context: Any
    ) -> None:
        """Serve one gateway's stream of submissions."""

        async def write(answers: Sequence[s.SubmitAnswer]) -> None:
            batch = s.SubmitAnswerBatch()
            large_payloads.copy_into(batch.answers, answers)
            await context.write(batch)

        await submission_stream.serve(request_iterator, write, self._answer, limits=self._limits)
