"""Connect a trigger's uploads with the commands that refer to them.

Voters pin an upload until they see its id accepted, as that of an execution or in a payload's
`uploads`. Each id is used once, so an upload whose id is forgotten, or is spent on a rejected
command, keeps its pin for the full time.
"""

from typing import Final

from molecule.model.document import DocumentRef
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.submission.submitter import new_execution_id
from molecule.wire.v1 import commands_pb2 as c

_UPLOADS_MAX: Final = 4096


class TriggerUploads:
    """Remembers the execution id of the latest upload of each document by each trigger."""

    def __init__(self, payloads: PayloadStore) -> None:
        self._payloads = payloads
        self._executions: dict[tuple[int, str], str] = {}

    async def put(self, content: bytes, trigger_token: int) -> DocumentRef:
        """Store `content` on a majority of voters for a new execution."""
        execution = new_execution_id(wall_ms())
        reference = await self._payloads.put(content, execution=execution)
        self._executions[trigger_token, reference.digest] = execution
        if len(self._executions) > _UPLOADS_MAX:
            del self._executions[next(iter(self._executions))]
        return reference

    def take_execution_id(self, payload: c.Payload, trigger_token: int) -> str:
        """Return the id for a submission with this input, and name the uploads of its parts."""
        uploaded_for = self._executions.pop((trigger_token, payload.stored.digest), None)
        self.name_uploads(payload, trigger_token)
        return uploaded_for or new_execution_id(wall_ms())

    def name_uploads(self, payload: c.Payload, trigger_token: int) -> None:
        """Add the ids of its documents' uploads to a payload that is about to be proposed."""
        for part in (payload.stored, *payload.refers_to):
            if name := self._executions.pop((trigger_token, part.digest), None):
                payload.uploads.append(name)
