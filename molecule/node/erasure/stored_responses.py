"""Search the responses that are stored with the keys of records, which outlast their executions."""

import asyncio
from collections.abc import AsyncIterator
from typing import Final

from molecule.cluster.rules.data import once_per_record
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.codec import payload
from molecule.node.erasure.findings import Finding, Kind, policy_obstacle
from molecule.node.erasure.subject import Match, Subject
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1.state_pb2 import RecordKeyRow

_SCANNED_AT_ONCE: Final = 200


async def search(state: ClusterState, subject: Subject) -> AsyncIterator[Finding]:
    """Yield the responses that contain the subject's key."""
    space, after = once_per_record.SPACE + subject.environment, None
    while subject.key_value and (
        page := state.keyed.scan(space, after=after, limit=_SCANNED_AT_ONCE)
    ):
        for name, entry in page:
            if entry.owner and (finding := _examine(state, subject, name, entry.value)):
                yield finding
        after = page[-1][0]
        await asyncio.sleep(0)


def _examine(state: ClusterState, subject: Subject, name: bytes, row: bytes) -> Finding | None:
    last = RecordKeyRow.FromString(row).last
    if not subject.is_mentioned(last.result.decode()):
        return None
    values = payload.encode_value(payload.decode_entry(last.result)["value"]).decode()
    if (match := subject.match(last.process, values)) is Match.NONE:
        return None
    return Finding(
        Kind.STORED_RESPONSE,
        name.hex(),
        last.process,
        policy_obstacle(state, subject, last.process, process=last.process, match=match),
        c.EraseData(record_results=[name], processes=[last.process]),
        content={"value": values},
    )
