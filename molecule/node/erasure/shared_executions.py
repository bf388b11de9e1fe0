"""Find a person's records in executions that hold other people too, and plan their removal."""

import asyncio
from collections.abc import Container, Iterable, Iterator
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

import orjson

from molecule.cluster.handlers.data import erasure_commands
from molecule.cluster.rules.data import retention
from molecule.cluster.rules.executions import dead_letter_resolution, repairs
from molecule.data.record_journal import journal
from molecule.model.errors import NotFound
from molecule.model.naming import part_ids
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.failures.failed_steps import RESUME_SLOT
from molecule.model.runtime.journal_rows import JournalRow
from molecule.node.erasure.content import record_ids
from molecule.node.erasure.content.record_ids import RecordIds
from molecule.node.erasure.execution_payloads import INPUT, RESULT, PayloadRewrite
from molecule.node.erasure.execution_texts import TextEraser
from molecule.node.erasure.findings import Finding, Kind, Obstacle, rewrite_obstacle
from molecule.node.erasure.lineage import Member
from molecule.node.erasure.sources import Sources
from molecule.node.erasure.subject import Subject
from molecule.storage.row_types import TimelineRow
from molecule.wire.v1 import commands_pb2 as c

FIRST_DOCUMENT: Final = "0"
"""The id of the document from which an execution takes its business keys."""
_EVENTS_AT_ONCE: Final = 100


@dataclass(slots=True)
class Family:
    """An execution with its retries, resumes and redrives, and what they hold of a person."""

    members: dict[str, Member]
    ids: dict[str, RecordIds]
    """The ids according to the record journal."""
    journal: list[JournalRow]
    rewrites: dict[str, PayloadRewrite] = field(default_factory=dict)
    """By execution, including the parts of a distributed `foreach`."""

    @property
    def has_records(self) -> bool:
        """Whether the journal or a payload has a record of the person."""
        removals = (one for each in self.rewrites.values() for one in each.removals.values())
        return bool(self.ids) or any(removal.records for removal in removals)

    def has_others(self) -> bool:
        """Return whether the executions have received other people's records."""
        for name in self.members.keys() & self.rewrites.keys():
            rewrite = self.rewrites[name]
            if (given := rewrite.removals.get(INPUT)) is not None:
                is_list = given.kept_count + len(given.removed_ids) > 1
                if given.has_others or (is_list and given.kept_count):
                    return True
            elif (result := rewrite.removals.get(RESULT)) and result.has_others:
                return True
        return any(ids.has_others for ids in self.ids.values())


class SharedExecutions:
    """Reads the payloads, texts and journals of executions."""

    def __init__(self, sources: Sources, subject: Subject) -> None:
        self._sources, self._subject, self._store = sources, subject, sources.store

    async def read(self, members: dict[str, Member], keyed: Container[str]) -> Family:
        """Search the journals and the payloads of a family. `keyed` executions have the key."""
        subject, records, queries = self._subject, self._store.records, self._store.erasure
        rows = [row for name in members async for row in records.parts_of(name)]
        ids: dict[str, RecordIds] = {}
        if any(subject.digest in row.content for row in rows):
            parts = [(row.execution, row.content) for row in await records.committed(rows)]
            ids = await asyncio.to_thread(record_ids.by_execution, parts, subject.digest)
        family = Family(members, ids, rows)
        contents = (row.content for row in rows if row.key_bytes)
        others = record_ids.of_other_people(contents, subject.key_name)
        names = {*ids, *await queries.that_may_contain(members, subject.key_value)}
        for member in (
            each for each in members.values() if each.id in names or each.id == each.origin
        ):
            own = ids.get(member.id, replace(others, inputs=set()))
            own.key_fields, own.lists_removals = others.key_fields, others.lists_removals
            if member.id in keyed and not (others.is_indexed or member.begins_at):
                own.inputs.add(FIRST_DOCUMENT)
            for name in (member.id, *await queries.parts(member.id)):
                family.rewrites[name] = await self._payloads(name, member.process, own)
                own = replace(family.rewrites[member.id].ids, inputs=set())
        return family

    async def _payloads(self, name: str, process: str, ids: RecordIds) -> PayloadRewrite:
        slots, documents = await self._store.erasure.slots(name), self._sources.state().documents
        stored = await self._store.payloads([(name, slot) for slot in slots])
        rows = {
            row.slot: row for row in stored.values() if not row.digest or row.digest in documents
        }
        new = partial(
            PayloadRewrite, self._subject, ids, is_included=process in self._subject.include
        )
        rewrite = new()
        try:
            await self._sources.in_thread(partial(rewrite.run, rows))
        except NotFound:
            if retention.find(self._sources.state(), ExecutionId(name)):
                raise
            return new()  # The documents were purged, and their rows are about to follow.
        return rewrite

    async def findings(self, family: Family, letters: Iterable[Finding]) -> list[Finding]:
        """Return the removals from a family, given those from its dead letters."""
        letters = list(letters)
        quotes = frozenset[str]().union(*(each.quotes for each in family.rewrites.values()))
        quotes = quotes or quotes.union(*(each.quotes for each in letters))
        findings: list[Finding] = []
        for name, rewrite in family.rewrites.items():
            member = family.members[part_ids.parent_of(name) or name]
            texts = TextEraser(self._subject, quotes, family.has_records, rewrite.is_all_own)
            if finding := await self._removal(family, member, name, texts):
                findings.append(finding)
            findings += self._remainders(member, name, rewrite)
        # The journal is needed to find the records again, for as long as any of them remains.
        remains = [each.obstacle for each in (*findings, *letters) if each.obstacle]
        obstacle = next((each for each in remains if each is not Obstacle.MENTION), None)
        for row in await asyncio.to_thread(list, self._journal_edits(family.journal)):
            member = family.members[row.execution]
            command = c.EraseData(processes=[member.process])
            command.rewritten_executions.add(execution=member.id).journal_parts.add(
                execution=member.id, commit=row.commit, number=row.number, content=row.content
            )
            name, own = f"{member.id}/{row.commit}/{row.number}", self._obstacle(member) or obstacle
            findings.append(
                Finding(Kind.TRACKED_KEY, name, member.process, own, command, member.id)
            )
        return findings

    def _journal_edits(self, rows: Iterable[JournalRow]) -> Iterator[JournalRow]:
        subject = self._subject
        for row in rows:
            is_quoted = subject.is_quoted(row.content.decode(errors="replace"))
            if is_quoted or subject.digest in row.content:
                value = subject.key_value if is_quoted else ""
                content = journal.without_key(row.content, subject.digest, value)
                if content != row.content:
                    yield row._replace(content=content)

    async def _removal(
        self, family: Family, member: Member, name: str, texts: TextEraser
    ) -> Finding | None:
        rewrite, rewritten = family.rewrites[name], c.RewrittenExecution(execution=name)
        rewrite.add_to(rewritten)
        if row := await self._store.history_one(name):
            await asyncio.to_thread(texts.rewrite, rewritten, row, await self._timeline(name))
        if rewritten == c.RewrittenExecution(execution=name) and not await self._is_in_progress(
            name
        ):
            return None
        obstacle = self._obstacle(member)
        if not obstacle and self._erases_held_key(rewritten):
            obstacle = Obstacle.HOLDS_KEY
        if not obstacle and RESUME_SLOT in rewrite.slots and not rewrite.is_all_own:
            later = (one for one in family.members.values() if one.replaces(member))
            is_closed = repairs.is_closed(self._sources.state(), member.id)
            obstacle = None if is_closed or any(later) else Obstacle.RESUMABLE
        removals = rewrite.removals
        records = {slot: each.records for slot, each in removals.items() if each.records}
        return Finding(
            Kind.RECORD,
            name,
            member.process,
            obstacle,
            c.EraseData(processes=[member.process], rewritten_executions=[rewritten]),
            member.id,
            content={"execution": name, "records": records} if records else None,
            count=max(map(len, records.values()), default=1),
            uploads=[content for each in removals.values() for content in each.uploads.values()],
        )

    async def _is_in_progress(self, name: str) -> bool:
        """Return whether an unfinished execution has the person in its keys or its checkpoint."""
        live, subject = self._sources.state().executions.get(ExecutionId(name)), self._subject
        if live is None or (subject.key_name, subject.key_value) in live.track:
            return live is not None
        digests = live.progress.position.digests if live.progress else ()
        return await self._sources.mention(subject, digests)

    def _erases_held_key(self, rewritten: c.RewrittenExecution) -> bool:
        """Return whether open dead letters need the concurrency key in order to release it."""
        view = rewritten.history.view
        key = dead_letter_resolution.held_key(self._sources.state(), rewritten.execution)
        return bool(view and key and orjson.loads(view)["concurrency_key"] != key[-1])

    def _obstacle(self, member: Member) -> Obstacle | None:
        state = self._sources.state()
        is_in_use = erasure_commands.is_in_use(state, member.id)
        is_in_use = is_in_use or member.dispatcher in state.executions
        return rewrite_obstacle(state, self._subject, member.process, is_in_use=is_in_use)

    def _remainders(self, member: Member, name: str, rewrite: PayloadRewrite) -> Iterator[Finding]:
        removals, is_excluded = rewrite.removals.values(), member.process in self._subject.exclude
        for obstacle, applies in (
            (Obstacle.MENTION, any(each.has_mention for each in removals)),
            (Obstacle.INSEPARABLE, any(each.is_inseparable for each in removals)),
        ):
            if applies:
                reason = Obstacle.EXCLUDED if is_excluded else obstacle
                yield Finding(
                    Kind.RECORD, f"{name}/{obstacle}", member.process, reason, execution=member.id
                )

    async def _timeline(self, name: str) -> list[TimelineRow]:
        events = list(page := await self._store.timeline(name, limit=_EVENTS_AT_ONCE))
        while len(page) == _EVENTS_AT_ONCE:
            page = await self._store.timeline(name, after=page[-1][1:3], limit=_EVENTS_AT_ONCE)
            events += page
        return events
