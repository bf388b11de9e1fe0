"""Find a person's dead letters, and their records inside other people's dead letters."""

import asyncio
from collections.abc import AsyncIterator, Container, Mapping
from dataclasses import replace
from functools import partial
from typing import Final

from molecule.cluster.rules.executions import dead_letter_resolution
from molecule.data.record_journal.journeys import UNREAD
from molecule.model.codec import payload
from molecule.model.encoding import dead_letter_batches
from molecule.model.encoding.dead_letter_origin import decode_origin
from molecule.model.naming.ids import LetterId
from molecule.model.runtime.journal_rows import DEAD_LETTER_OWNER
from molecule.node.erasure.content import positions
from molecule.node.erasure.content.record_ids import RecordIds
from molecule.node.erasure.content.removal import Fetch, Removal, is_documents
from molecule.node.erasure.execution_payloads import wire_reference
from molecule.node.erasure.findings import (
    Finding,
    Kind,
    Obstacle,
    policy_obstacle,
    rewrite_obstacle,
)
from molecule.node.erasure.shared_executions import FIRST_DOCUMENT
from molecule.node.erasure.sources import Sources
from molecule.node.erasure.subject import ERASED, Match, Subject
from molecule.storage.row_types import DeadLetterRow
from molecule.wire.v1 import commands_pb2 as c

_SET_ASIDE_MAX: Final = 100_000


class DeadLetterSearch:
    """Reads single and batched dead letters."""

    def __init__(self, sources: Sources, subject: Subject) -> None:
        self._sources, self._subject, self._queries = sources, subject, sources.store.erasure

    async def of_execution(self, name: str, *, is_in_use: bool) -> AsyncIterator[Finding]:
        """Yield all dead letters of an execution that is the person's."""
        async for row in self._rows_of(name):
            yield self._whole(row, Match.OWN, is_in_use=is_in_use)

    async def name_others(self, execution: str, *, has_input: bool) -> bool:
        """Return whether a dead letter of an execution with the key may be someone else's."""
        subject = self._subject
        async for row in self._rows_of(execution):
            if is_documents(content := (await self._sources.letter_content(row)).encode()):
                documents = await asyncio.to_thread(payload.decode_documents, content)
                owners, root = subject.owners(documents[0].value), row.document.partition(".")[0]
                is_unknown = not (owners or has_input) and root != FIRST_DOCUMENT
                if is_unknown or owners - {subject.key_value, ""}:
                    return True
        return False

    async def _rows_of(self, execution: str) -> AsyncIterator[DeadLetterRow]:
        keys = await self._queries.dead_letters_of(execution)
        async for row in self._sources.dead_letters().stored_in(keys):
            if row.environment == self._subject.environment:
                yield row

    async def by_record(
        self, ids: Mapping[str, RecordIds], skipped: Container[str]
    ) -> AsyncIterator[Finding]:
        """Search the dead letters of triggers and of all executions that are not `skipped`."""
        subject, unknown = self._subject, RecordIds()
        keys = set(await self._queries.dead_letters_with(subject.environment, subject.key_value))
        for name in ids:
            keys.update(await self._queries.dead_letters_of(name))
        set_aside = await self._set_aside()
        async for row in self._sources.dead_letters().stored_in(sorted(keys | set_aside)):
            is_searched = row.environment == subject.environment and row.execution not in skipped
            if not is_searched or row.at_ms > subject.until_ms:
                continue
            own = ids.get(row.execution, unknown)
            if (row.log_index, row.position) in set_aside:
                own = RecordIds({row.document}, is_unique=True)
            async for finding in self._search(row, own):
                yield finding

    async def _set_aside(self) -> set[tuple[int, ...]]:
        """Return the log index and position of each trigger's dead letter that has the key."""
        records = self._sources.store.records
        owners = await records.set_aside_with_key(self._subject.digest, limit=_SET_ASIDE_MAX)
        return {tuple(map(int, one.removeprefix(DEAD_LETTER_OWNER).split("."))) for one in owners}

    async def _search(self, row: DeadLetterRow, ids: RecordIds) -> AsyncIterator[Finding]:
        subject, text = self._subject, await self._sources.letter_content(row)
        labels = (positions.text_without(row.error), row.execution)
        if (match := await self._match_edit(row)) is Match.OWN:
            yield self._whole(row, match)
            return
        has_id = row.document in ids.combined or not ids.own.isdisjoint(ids.ancestry(row.document))
        is_plain = row.inline is not None and '"$bytes"' not in text and match is Match.NONE
        if is_plain and not has_id and not subject.is_mentioned(text, *labels):
            return
        if (decode_origin(row.step).failed_at, row.document) in ids.rejected:
            ids = RecordIds({row.document}, is_unique=True)
        remove = partial(self._remove, text.encode(), ids, row.process)
        removal, new = await self._sources.in_thread(remove)
        if removal.removed_ids and not removal.kept_count:
            finding = self._whole(row, Match.OWN)
            yield replace(finding, quotes=frozenset(removal.quotes))
            return
        # A target's error about one row can be the error of every row in the same request.
        is_others = removal.has_others or (ids.is_indexed and not subject.is_mentioned(text))
        error = ERASED if is_others and subject.is_quoted(row.error) else row.error
        if new is not None or error != row.error:
            yield self._rewritten(row._replace(error=error), text.encode(), new, removal)
            return
        if match is Match.NONE:
            match = await asyncio.to_thread(subject.match, row.process, text, labels)
        if match is Match.NONE and (removal.has_mention or removal.is_inseparable):
            match = Match.OWN if row.process in subject.include else Match.MENTION
        is_ruled_out = not subject.is_distinctive and (removal.has_others or ids.is_indexed)
        is_ruled_out &= not (ids.key_fields and removal.has_mention)
        if match is not Match.NONE and (has_id or UNREAD in row.document or not is_ruled_out):
            yield self._whole(row, match)

    def _remove(
        self, content: bytes, ids: RecordIds, process: str, fetch: Fetch
    ) -> tuple[Removal, bytes | None]:
        # `include` deletes a whole dead letter, but not because of what its parent mentions.
        is_included = process in self._subject.include and b'"$parent"' in content
        removal = Removal(self._subject, ids, fetch, is_included=is_included)
        new = removal.encoded(content) if is_documents(content) else content
        return removal, None if new is content else new

    async def _match_edit(self, row: DeadLetterRow) -> Match:
        """Classify the corrected document with which an operator has redriven a dead letter."""
        record = self._sources.state().letters.get(_id(row))
        if record is None or not record.edit.size_bytes:
            return Match.NONE
        owner = dead_letter_resolution.payload_owner(_id(row))
        edit = await self._sources.store.payload(owner, dead_letter_resolution.EDIT)
        text = (await self._sources.payloads.read_row(edit)).decode() if edit else ""
        return await asyncio.to_thread(self._subject.match, row.process, text)

    def _whole(self, row: DeadLetterRow, match: Match, *, is_in_use: bool = False) -> Finding:
        state, process, execution = self._sources.state(), row.process, _execution(row)
        obstacle = policy_obstacle(state, self._subject, process, process=process, match=match)
        if not obstacle and (is_in_use or execution in state.executions):
            obstacle = Obstacle.IN_USE
        letter = c.LetterRef(id=_id(row), execution=execution)
        command = c.EraseData(letters=[letter], processes=[process])
        return Finding(Kind.DEAD_LETTER, letter.id, process, obstacle, command, execution)

    def _rewritten(
        self, row: DeadLetterRow, old: bytes, new: bytes | None, removal: Removal
    ) -> Finding:
        state, name, execution = self._sources.state(), _id(row), _execution(row)
        is_in_use, content = execution in state.executions, new or old
        obstacle = rewrite_obstacle(state, self._subject, row.process, is_in_use=is_in_use)
        stood_at, failed_at = decode_origin(row.step)
        # A block may have sent some of the records under effect keys that count their positions.
        is_started = stood_at not in ("", failed_at) and name not in state.resolved_letters
        if not obstacle and is_started and removal.has_changed_value:
            obstacle = Obstacle.PARTLY_SENT
        letter = c.DeadLetter(
            document=row.document,
            step=failed_at,
            stood_at=stood_at,
            error_class=row.error_class,
            error_code=row.error_code,
            error=row.error,
            payload=c.Payload(inline=content, refers_to=map(wire_reference, removal.parts_after)),
        )
        if row.digest and not dead_letter_batches.offset_of(row.position):
            letter.payload.stored.CopyFrom(wire_reference(removal.store(content)))
        command = c.EraseData(processes=[row.process])
        command.rewritten_letters.add(
            index=row.log_index,
            number=row.position,
            at_ms=row.at_ms,
            process=row.process,
            execution=row.execution,
            content=letter,
        )
        records = {"dead_letter": name, "records": {"document": removal.records}}
        return Finding(
            Kind.DEAD_LETTER_RECORD,
            name,
            row.process,
            obstacle,
            command,
            execution,
            content=records if removal.records else None,
            uploads=list(removal.uploads.values()),
        )


def _id(row: DeadLetterRow) -> LetterId:
    return LetterId(f"{row.log_index}.{row.position}")


def _execution(row: DeadLetterRow) -> str:
    # A trigger's dead letter names its source, such as a file, instead of an execution.
    return "" if "/" in row.execution else row.execution
