"""Search the links of syncs.

Invariant: a link keeps its IDs and its intent. Without them, a record could be created twice.
"""

import asyncio
from collections.abc import AsyncIterator
from typing import Any, Final

from molecule.cluster.rules.data import sync_pages
from molecule.cluster.rules.data.sync_pages import RecordType
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.hashing import fingerprint
from molecule.model.codec import payload
from molecule.model.sync import link_layout as layout
from molecule.model.sync.erased_values import without_values
from molecule.model.sync.links import Attention, Link
from molecule.node.erasure.findings import Finding, Kind, Obstacle, policy_obstacle
from molecule.node.erasure.subject import Match, Subject
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1.sync_links_pb2 import ErasedLink

_PAGES_AT_ONCE: Final = 32


async def pages(
    state: ClusterState, environment: str
) -> AsyncIterator[tuple[RecordType, int, str]]:
    """Yield the number and text of each page, and let the event loop run in between."""
    for name, _ in list(sync_pages.heads(state, environment)):
        after, prefix = None, layout.PAGE_PREFIX
        while rows := state.keyed.scan(
            name.space, prefix=prefix, after=after, limit=_PAGES_AT_ONCE
        ):
            for key, entry in rows:
                yield name, int(key.removeprefix(prefix)), layout.unpack(entry.value).decode()
                await asyncio.sleep(0)
            after = rows[-1][0]


async def search(state: ClusterState, subject: Subject) -> AsyncIterator[Finding]:
    """Yield the links that contain the subject's key."""
    if not subject.key_value:
        return
    async for name, number, text in pages(state, subject.environment):
        lines = text.split("\n") if subject.is_mentioned(text) else ()
        for position, line in enumerate(lines, number * layout.PAGE_LINKS):
            if subject.is_mentioned(line) and (
                one := _examine(state, subject, name, position, line)
            ):
                yield one


def _examine(
    state: ClusterState, subject: Subject, name: RecordType, position: int, line: str
) -> Finding | None:
    link, process = layout.decode_link(line.encode()), name.process
    attention, own = link.attention or Attention(), _own_values(link)
    keys = [str(one) for one in link.ids if one is not None]
    # The export gets only the person's part, because candidates are other records.
    parts = [(own, keys), *((values, [str(key)]) for key, values in attention.candidates)]
    matches = [_match(subject, process, *part) for part in parts]
    if set(matches) == {Match.NONE}:
        return None
    match = Match.OWN if Match.OWN in matches else Match.MENTION
    obstacle = policy_obstacle(state, subject, process, process=process, match=match)
    replacement = without_values(link)
    if link.intent is not None:
        obstacle = obstacle or Obstacle.SYNC_PENDING
    elif replacement == link:
        obstacle = obstacle or Obstacle.LINKS_RECORDS
    erased = ErasedLink(
        process=process,
        record=name.record,
        position=position,
        digest=fingerprint(line),
        replacement=layout.encode_link(replacement),
    )
    values, ids = parts[matches.index(match)]
    return Finding(
        Kind.SYNC_ID if obstacle is Obstacle.LINKS_RECORDS else Kind.SYNC_LINK,
        f"{process}/{name.record}/{position}",
        process,
        obstacle,
        c.EraseData(links=[erased], processes=[process]),
        content={"record": name.record, "ids": ids, "value": payload.encode_value(values).decode()},
    )


def _match(subject: Subject, process: str, values: Any, ids: list[str]) -> Match:
    # A link also has earlier values, so the key's field need not be the same everywhere.
    if subject.is_in_fields(values, [subject.key_name]):
        return Match.OWN
    return subject.match(process, payload.encode_value(values).decode(), ids)


def _own_values(link: Link) -> dict[str, Any]:
    attention, intent = link.attention or Attention(), link.intent
    return {
        "agreed": link.agreed,
        "seen": list(attention.seen),
        "message": attention.message,
        "parents": [parent for _, _, parent in attention.parents],
        "lost": [{one.field: one.value} for one in (*link.lost, *(intent.lost if intent else ()))],
        "writing": [intent.expected, intent.origin, intent.before] if intent else [],
    }
