"""Divide the record journal of a shared run, so that each request keeps only its own keys."""

from collections import defaultdict
from collections.abc import Sequence

from molecule.data.record_journal import journal
from molecule.data.record_journal.id_lists import IdList
from molecule.data.record_journal.journal import DIGEST_BYTES, JournalPart, JournalWriter, Kind
from molecule.definition.process.model import ProcessDefinition
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.sharing.document_ids import id_alone, request_of


def divide(
    parts: Sequence[JournalPart], definition: ProcessDefinition, count: int
) -> list[tuple[JournalPart, ...] | None]:
    """Return the journal of each request, or None for one that lacks a key which others have.

    The run has stopped looking for that key, which a later step may reveal if the request is alone.
    """
    entries = [entry for part in parts for entry in journal.entries(part.content)]
    keyed = [one.heading for one in entries if one.heading.kind == Kind.KEYS]
    track = definition.options.track
    in_input = {one.detail for one in keyed if not (one.step or one.marks)}
    is_opaque = any(flow.is_opaque for flow in definition.flow.steps.values())
    writers, names = [JournalWriter() for _ in range(count)], [set[str]() for _ in range(count)]
    for writer in writers:
        writer.is_one_record = not is_opaque and track is not None and in_input == set(track.items)
    for entry in entries:
        if entry.into is not None:
            raise Fenced
        ids, by_request = list(entry.ids), defaultdict[int, list[int]](list)
        for at, name in enumerate(ids):
            by_request[request_of(name)].append(at)
        for number, own in by_request.items():
            keys = b"".join(entry.keys[at * DIGEST_BYTES : (at + 1) * DIGEST_BYTES] for at in own)
            rows = [entry.rows[at] for at in own] if entry.rows else ()
            writers[number].add(
                entry.heading, IdList.of([id_alone(ids[at]) for at in own]), keys=keys, rows=rows
            )
            if keys:
                names[number].add(entry.heading.detail)
    found = {one.detail for one in keyed}
    return [
        writer.take() if own == found else None for writer, own in zip(writers, names, strict=True)
    ]
