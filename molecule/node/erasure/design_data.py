"""Search the drafts and the webhook test calls of the process designer."""

from collections.abc import AsyncIterator
from dataclasses import replace
from functools import partial
from typing import Any, Final

from molecule.model.codec import lossless_json
from molecule.node.access.records import saved_tests
from molecule.node.design import draft_store, webhook_captures
from molecule.node.design.draft_store import DraftStore, StoredDraft
from molecule.node.erasure.content.record_ids import RecordIds
from molecule.node.erasure.content.removal import Fetch, Removal
from molecule.node.erasure.findings import Finding, Kind, Obstacle, policy_obstacle
from molecule.node.erasure.sources import Sources
from molecule.node.erasure.subject import Match, Subject

_SAMPLES: Final = "sample_data"


async def search(sources: Sources, subject: Subject) -> AsyncIterator[Finding]:
    """Yield the drafts, saved tests and captures that contain the subject's business key."""
    for stored in _drafts(sources, subject.environment):
        if stored.draft.created_at_ms <= subject.until_ms:
            async for finding in _search_draft(sources, subject, stored):
                yield finding
    for process, tests in saved_tests.stored_in(sources.state(), subject.environment):
        if subject.is_quoted(lossless_json.dumps([tests.files, tests.base]).decode()):
            obstacle = policy_obstacle(sources.state(), subject, process, process=process)
            yield Finding(Kind.DRAFT, f"{process}/tests", process, obstacle or Obstacle.IN_SOURCE)
    for process, chunks, deletions in webhook_captures.stored(sources.state(), subject.environment):
        request = await draft_store.unpack(chunks)
        removal, _ = await sources.in_thread(partial(_remove, subject, process, request))
        # A test call expires within minutes, so it is deleted as a whole.
        if removal.records or removal.has_mention or removal.is_inseparable:
            obstacle = policy_obstacle(sources.state(), subject, process, process=process)
            content = {"records": {"request": removal.records}} if removal.records else None
            yield Finding(
                Kind.WEBHOOK_CAPTURE, process, process, obstacle, content=content, changes=deletions
            )


async def contents(sources: Sources, environment: str) -> AsyncIterator[bytes]:
    """Yield the sample data of each draft, and each captured request."""
    packed = [stored.chunks[_SAMPLES] for stored in _drafts(sources, environment)]
    packed += (chunks for _, chunks, _ in webhook_captures.stored(sources.state(), environment))
    for chunks in packed:
        yield lossless_json.dumps(await draft_store.unpack(chunks))


def _drafts(sources: Sources, environment: str) -> list[StoredDraft]:
    store = DraftStore(sources.records, sources.state)
    drafts = (store.get(each.id) for each in store.all() if each.environment == environment)
    return list(filter(None, drafts))


async def _search_draft(
    sources: Sources, subject: Subject, stored: StoredDraft
) -> AsyncIterator[Finding]:
    draft, process, samples = stored.draft, stored.draft.process, await stored.part(_SAMPLES)
    obstacle = partial(policy_obstacle, sources.state(), subject, process, process=process)
    removal, new = await sources.in_thread(partial(_remove, subject, process, samples))
    if new is not samples:
        chunks = {**stored.chunks, _SAMPLES: await draft_store.pack(_SAMPLES, new)}
        # With a new revision, an editor that is still open cannot save the person again.
        changes = draft_store.changes_to(
            replace(draft, revision=draft.revision + 1), chunks, stored
        )
        content = {"draft": draft.id, "records": {_SAMPLES: removal.records}}
        yield Finding(Kind.DRAFT, draft.id, process, obstacle(), content=content, changes=changes)
    if removal.has_mention or removal.is_inseparable:
        yield Finding(Kind.DRAFT, f"{draft.id}/samples", process, obstacle(match=Match.MENTION))
    files = [await stored.part(name) for name in ("files", "base_files")]
    if subject.is_quoted(lossless_json.dumps(files).decode()):
        yield Finding(Kind.DRAFT, f"{draft.id}/files", process, obstacle() or Obstacle.IN_SOURCE)


def _remove(
    subject: Subject, process: str, content: dict[str, Any], fetch: Fetch
) -> tuple[Removal, dict[str, Any]]:
    removal = Removal(subject, RecordIds(), fetch, is_included=process in subject.include)
    return removal, removal.fields(content)
